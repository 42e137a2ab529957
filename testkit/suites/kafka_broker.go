package suites

import (
	"context"
	"fmt"

	"lockstep/testkit/jvm"
)

// KafkaBroker describes one Apache Kafka broker for callers that start and kill the process themselves.
type KafkaBroker struct {
	ID, Brokers int // broker 1 is also the controller
	BasePort    int // the first of the cluster's 2*Brokers+1 ports
	Dir         string
	Settings    map[string]string
}

// Addresses are where the broker listens for clients and for other brokers.
func (b KafkaBroker) Addresses() (client, internal string) {
	return fmt.Sprint("127.0.0.1:", b.BasePort+b.Brokers+b.ID), fmt.Sprint("127.0.0.1:", b.BasePort+b.ID)
}

// Format prepares the broker's directory and returns the properties file to pass to kafka.Kafka.
func (b KafkaBroker) Format(ctx context.Context, kafka jvm.Home) (string, error) {
	needs := Needs{KafkaBrokers: b.Brokers, KafkaOnly: b.Settings}
	return formatKafka(ctx, kafka, kafkaProperties(needs, b.ID, b.BasePort+b.Brokers+1, b.BasePort, 0, b.Dir), b.Dir)
}
