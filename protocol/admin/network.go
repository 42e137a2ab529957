package admin

import (
	"errors"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sentRequests counts the requests of each API that were written to a broker. After a retry, franz-go returns only the
// last error, which looks the same whether or not an earlier attempt arrived.
type sentRequests [math.MaxUint8 + 1]atomic.Uint32

func (s *sentRequests) of(key int16) *atomic.Uint32 { return &s[key&math.MaxUint8] }

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (s *sentRequests) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if err == nil {
		s.of(key).Add(1)
	}
}

func isNetworkError(err error) bool {
	network, ok := errors.AsType[*net.OpError](err)
	return ok && !strings.HasSuffix(network.Op, "error") // TLS alerts have this type too
}
