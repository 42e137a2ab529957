package mesh

import (
	"slices"

	"lockstep/actors/core"
)

// bootsKept bounds how many processes of one peer are remembered.
const bootsKept = 32

// noteBoot remembers the process behind a new connection.
func (m *Mesh) noteBoot(peer core.ReplicaID) {
	c := m.conn(peer, Control)
	if c == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if known := m.boots[peer]; !slices.Contains(known, c.remote.Boot) {
		m.boots[peer] = append(known[max(0, len(known)+1-bootsKept):], c.remote.Boot)
	}
}

// Met reports whether boot is this process, or one that it has been connected to.
func (m *Mesh) Met(boot core.Incarnation) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, known := range m.boots {
		if slices.Contains(known, boot) {
			return true
		}
	}
	return boot == m.boot
}

// MetPeers lists the other processes of which Met is true.
func (m *Mesh) MetPeers() (boots []core.Incarnation) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, known := range m.boots {
		boots = append(boots, known...)
	}
	return boots
}
