package ctl

import (
	"context"
	"fmt"
	"time"

	"lockstep/protocol/admin"
)

// unregisterPatience is how long a command without --wait looks for a denial by the source.
const unregisterPatience = time.Second

// checkUnregistered fails if the source denies the request to stop waiting for a topic. It does not wait for a slow source.
func (c *mirrorsCommand) checkUnregistered(ctx context.Context, cl *admin.Client, topics []string) error {
	named := setOf(topics)
	for deadline := c.host.Env.Now().Add(unregisterPatience); ; {
		mirrors, err := cl.DescribeTopics(ctx, c.Mirror)
		if err != nil {
			return err
		}
		pending := false
		for _, m := range mirrors {
			for _, t := range m.Topics {
				if !t.Reporting || !named[t.TopicName] {
					continue
				}
				if t.UnregisterDenied {
					return fmt.Errorf("%w: topic %q: %s", errUnwanted, t.TopicName, printable(ofTopic(t)))
				}
				pending = true
			}
		}
		if !pending || c.host.Env.Now().After(deadline) {
			return nil
		}
		if err := c.host.sleep(ctx, unregisterPatience/20); err != nil {
			return err
		}
	}
}
