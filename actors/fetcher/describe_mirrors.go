package fetcher

import (
	"context"
	"errors"
	"fmt"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// DescribeMirrors asks a source about its own mirrors. The response is empty if the source does not support mirroring.
func DescribeMirrors(ctx context.Context, c Config) (*messages.DescribeClusterMirrorsResponse, error) {
	return describeMirrors(ctx, c, false)
}

// DescribeAllMirrors also returns the deleted mirrors whose takeovers the source remembers.
func DescribeAllMirrors(ctx context.Context, c Config) (*messages.DescribeClusterMirrorsResponse, error) {
	return describeMirrors(ctx, c, true)
}

func describeMirrors(ctx context.Context, c Config, includeDeleted bool) (*messages.DescribeClusterMirrorsResponse, error) {
	var last error
	addrs := c.Addresses()
	for i, addr := range addrs {
		attempt, cancel := c.share(ctx, len(addrs)-i)
		resp, _, err := callAt(attempt, c, addr, &messages.DescribeClusterMirrorsRequest{IncludeDeleted: includeDeleted})
		cancel()
		if errors.As(err, new(unsupported)) {
			return &messages.DescribeClusterMirrorsResponse{}, nil
		}
		if described, ok := resp.(*messages.DescribeClusterMirrorsResponse); ok && err == nil {
			if err = incomplete(described); err == nil {
				return described, nil
			}
		}
		last = fmt.Errorf("%s: %w", addr, err)
	}
	return nil, fmt.Errorf("describe the mirrors of the source: %w", last)
}

// incomplete returns an error if the source could not look at all its mirrors, which must not pass for having none.
func incomplete(resp *messages.DescribeClusterMirrorsResponse) error {
	if code := perr.Code(resp.ErrorCode); code.Retriable() {
		return errors.New(code.String())
	}
	for _, m := range resp.Mirrors {
		if code := perr.Code(m.ErrorCode); code.Retriable() {
			return fmt.Errorf("mirror %q: %s", m.MirrorName, code)
		}
	}
	return nil
}
