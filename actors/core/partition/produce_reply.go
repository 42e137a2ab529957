package partition

// ProduceReply answers AppendBatch. It is an AckProduce or a RefuseProduce.
//
//sumtype:decl
type ProduceReply interface{ isProduceReply() }

func (AckProduce) isProduceReply()    {}
func (RefuseProduce) isProduceReply() {}
