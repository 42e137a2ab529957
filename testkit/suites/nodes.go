package suites

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"lockstep/clusterd/process"
	"lockstep/testkit/binaries"
)

const multiNode = "multi-node"

// startNodes is startClusterd with a process for each broker, and three members of etcd.
func startNodes(ctx context.Context, n Needs, login int, dir string) (bootstrap []string, stop func() error, err error) {
	etcd, err := binaries.StartEtcd(binaries.EtcdOptions{Dir: filepath.Join(dir, "etcd")})
	if err != nil {
		return nil, nil, err
	}
	var nodes []*process.Process
	stop = func() (err error) {
		defer etcd.Close()
		for _, p := range nodes {
			err = errors.Join(err, stopClusterd(p))
		}
		return err
	}
	for i := range n.Brokers {
		p, err := startNode(ctx, n, i, login, dir, etcd.Endpoints())
		if err != nil {
			return nil, nil, errors.Join(err, stop())
		}
		nodes, bootstrap = append(nodes, p), append(bootstrap, p.Bootstrap()...)
	}
	return bootstrap, stop, nil
}

// startNode gives node i+1 the ports and the default replication factor that it would have in a single process.
func startNode(ctx context.Context, n Needs, i, login int, dir string, etcd []string) (*process.Process, error) {
	if n.Port != 0 {
		n.Port += i
	}
	if host, port, err := net.SplitHostPort(n.Advertise); err == nil {
		first, _ := strconv.Atoi(port)
		n.Advertise = net.JoinHostPort(host, strconv.Itoa(first+i))
	}
	spec, err := n.spec(login+i, filepath.Join(dir, fmt.Sprint("node-", i+1)))
	if err != nil {
		return nil, err
	}
	if spec.Etcd, spec.NodeID = etcd, int32(i+1); n.Brokers < 3 {
		spec.Args = append(spec.Args, "--set", fmt.Sprint("default.replication.factor=", n.Brokers))
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return process.Start(ctx, spec)
}
