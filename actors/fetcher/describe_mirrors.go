package fetcher

import (
	"context"
	"errors"
	"fmt"

	"lockstep/protocol/messages"
)

// DescribeMirrors asks a source about its own mirrors. The response is empty if the source does not support mirroring.
func DescribeMirrors(ctx context.Context, c Config) (*messages.DescribeClusterMirrorsResponse, error) {
	var last error
	addrs := c.Addresses()
	for i, addr := range addrs {
		attempt, cancel := c.share(ctx, len(addrs)-i)
		resp, _, err := callAt(attempt, c, addr, &messages.DescribeClusterMirrorsRequest{})
		cancel()
		if errors.As(err, new(unsupported)) {
			return &messages.DescribeClusterMirrorsResponse{}, nil
		}
		if described, ok := resp.(*messages.DescribeClusterMirrorsResponse); ok && err == nil {
			return described, nil
		}
		last = fmt.Errorf("%s: %w", addr, err)
	}
	return nil, fmt.Errorf("describe the mirrors of the source: %w", last)
}
