package partition

import "lockstep/actors/internal/cborfmt"

// viewFields is a View without its marshaling methods.
type viewFields View

type encodedView struct {
	View   viewFields
	Resets []pidReset
	Ended  []endedTxn
}

// MarshalCBOR encodes the view for another node, unexported fields included.
func (v View) MarshalCBOR() ([]byte, error) {
	return cborfmt.Encoder.Marshal(encodedView{viewFields(v), v.resets, v.Txns.ended})
}

// UnmarshalCBOR is the inverse of MarshalCBOR.
func (v *View) UnmarshalCBOR(data []byte) error {
	var e encodedView
	err := cborfmt.Decoder.Unmarshal(data, &e)
	*v = View(e.View)
	v.resets, v.Txns.ended = e.Resets, e.Ended
	return err
}
