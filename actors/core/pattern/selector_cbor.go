package pattern

import "lockstep/actors/internal/cborfmt"

// MarshalCBOR encodes the selection for another node, which compiles it again.
func (c Selector) MarshalCBOR() ([]byte, error) { return cborfmt.Encoder.Marshal(c.Selection) }

// UnmarshalCBOR is the inverse of MarshalCBOR.
func (c *Selector) UnmarshalCBOR(data []byte) error {
	var s Selection
	err := cborfmt.Decoder.Unmarshal(data, &s)
	*c = s.Compile()
	return err
}
