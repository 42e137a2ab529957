package suites

import "context"

// StartKafka starts one broker of the Apache Kafka release that the suites run against, with its data under dir.
func StartKafka(ctx context.Context, dir string, settings map[string]string) (bootstrap []string, stop func() error, err error) {
	return startKafka(ctx, Needs{KafkaOnly: settings}, 0, dir)
}
