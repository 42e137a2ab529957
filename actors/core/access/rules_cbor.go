package access

import "lockstep/actors/internal/cborfmt"

// MarshalCBOR encodes the bindings for another node, which builds its own index.
func (r Rules) MarshalCBOR() ([]byte, error) {
	var bindings []Binding
	for b := range r.Each {
		bindings = append(bindings, b)
	}
	return cborfmt.Encoder.Marshal(bindings)
}

// UnmarshalCBOR is the inverse of MarshalCBOR.
func (r *Rules) UnmarshalCBOR(data []byte) error {
	var bindings []Binding
	err := cborfmt.Decoder.Unmarshal(data, &bindings)
	if *r = (Rules{}); len(bindings) > 0 {
		*r = NewRules(bindings)
	}
	return err
}
