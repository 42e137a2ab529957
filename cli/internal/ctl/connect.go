package ctl

import (
	"fmt"

	"lockstep/protocol/admin"
	"lockstep/protocol/properties"
)

// connect is a client of the cluster at host:port[,host:port], with the properties of --command-config if there are
// any. It connects lazily.
func (h Host) connect(servers, config string) (*admin.Client, error) {
	seeds, err := addresses(servers)
	if err != nil {
		return nil, err
	}
	return h.dial(seeds, "--command-config", config)
}

// dial returns a client with the properties in the file of a flag.
func (h Host) dial(seeds []string, flag, config string) (*admin.Client, error) {
	opts, err := clientOptions(flag, config)
	switch {
	case err != nil:
		return nil, err
	case h.Connect != nil:
		return h.Connect(seeds), nil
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
