package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"lockstep/clusterd/internal/roll"
)

type rollCommand struct {
	StatefulSet string  `arg:"" env:"-" help:"The site's StatefulSet, in the namespace of this pod."`
	Timeout     float64 `env:"ROLL_TIMEOUT" default:"3600" placeholder:"SECONDS" help:"Give up after this long (default 3600)."`
	Interval    float64 `env:"ROLL_INTERVAL" default:"2" placeholder:"SECONDS" help:"Time between two looks at the pods (default 2)."`
}

// Run can be killed and repeated, because it keeps its state in the StatefulSet.
func (c *rollCommand) Run(stdout io.Writer) error {
	timeout, interval := time.Duration(c.Timeout*float64(time.Second)), time.Duration(c.Interval*float64(time.Second))
	if timeout <= 0 || interval <= 0 {
		return fmt.Errorf("--timeout %v and --interval %v: use positive numbers of seconds", c.Timeout, c.Interval)
	}
	api, err := roll.InCluster()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return roll.Run(ctx, api, c.StatefulSet, interval, stdout)
}
