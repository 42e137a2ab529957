package bus

import "context"

// Transport replaces the NATS client, as the simulator does. It may lose, repeat and reorder messages.
type Transport interface {
	// Connect returns at once. The connection keeps reconnecting until it is closed.
	Connect(ConnOptions) (Conn, error)
}

// ConnOptions describe one connection of a Transport.
type ConnOptions struct {
	URL         string
	InboxPrefix string      // if set, reply subjects start with it and a dot
	Up          func()      // called after every connect
	Down        func(error) // called when the connection is lost
}

// Conn is a connection to a message server.
type Conn interface {
	Publish(subject string, payload []byte) error
	// Subscribe lasts across reconnects. A * in the subject matches one token. handle gets one message at a time.
	Subscribe(subject string, handle func(Message)) error
	// Request publishes a message and waits for the first reply.
	Request(ctx context.Context, subject string, payload []byte) ([]byte, error)
	Close()
}

// Message is what a subscription receives. Reply is the subject for the response to a request, and otherwise empty.
type Message struct {
	Subject, Reply string
	Data           []byte
}
