package front

import (
	"net/netip"
	"time"

	"lockstep/clusterd/internal/connection"
	"lockstep/clusterd/security"
)

// Limits bound what clients can make a listener hold.
type Limits connection.Limits

// DefaultLimits are those of D26.
func DefaultLimits() Limits {
	return Limits{
		Requests:   64,
		ConnBytes:  64 << 20,
		Frame:      100 << 20,
		SmallFrame: 17 << 20,
		Idle:       10 * time.Minute,
		Stall:      time.Minute,
		Login:      30 * time.Second,
	}
}

// ProcessBytes is the bound of the Memory that the listeners of one process share (D26).
const ProcessBytes = 512 << 20

// Memory bounds the requests in flight and the unsent responses of all listeners of a process.
type Memory struct{ connection.Memory }

// NewMemory makes a budget of limit bytes.
func NewMemory(limit int64) *Memory { return &Memory{connection.NewMemory(limit)} }

// ParseOverrides reads max.connections.per.ip.overrides: address:number, separated by commas.
func ParseOverrides(list string) (map[netip.Addr]int, error) {
	return security.ParseConnectionOverrides(list)
}

// admissionLimits returns a function that reads the connection limits again whenever broker settings have changed.
func (f *Front) admissionLimits() func() connection.AdmissionLimits {
	var limits *connection.AdmissionLimits
	var version int64
	return func() connection.AdmissionLimits {
		if img := f.image(); img != nil && img.SettingsAt != version {
			limits, version = nil, img.SettingsAt
		}
		if limits == nil {
			overrides, err := ParseOverrides(f.brokerWord("max.connections.per.ip.overrides"))
			if err != nil {
				panic("front: " + err.Error()) // validated at startup and by alterBroker
			}
			limits = &connection.AdmissionLimits{Total: int(f.brokerNumber("max.connections")), PerIP: int(f.brokerNumber("max.connections.per.ip")),
				Overrides: overrides, Rate: int(f.brokerNumber("max.connection.creation.rate"))}
		}
		return *limits
	}
}
