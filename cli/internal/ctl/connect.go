package ctl

import (
	"fmt"

	"lockstep/protocol/admin"
	"lockstep/protocol/properties"
)

// connect is a client of the cluster at host:port[,host:port], with the properties of --command-config if there are
// any. It connects lazily.
func connect(servers, config string) (*admin.Client, error) {
	seeds, err := addresses(servers)
	if err != nil {
		return nil, err
	}
	opts, err := clientOptions("--command-config", config)
	if err != nil {
		return nil, err
	}
	return admin.New(seeds, opts...)
}

// addresses takes host:port[,host:port] apart. A port is never guessed, as in Kafka's tools: another cluster of this machine
// would be told to fail over.
func addresses(servers string) ([]string, error) {
	seeds, err := properties.BootstrapServers(servers)
	if err != nil {
		return nil, fmt.Errorf("--bootstrap-server %s: %w", servers, err)
	}
	return seeds, nil
}
