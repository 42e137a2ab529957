package shell

// RandomizeRequests makes NextRequest continue from a random 62-bit number. Commands carry their ids to the actors of
// other processes, where they must not collide.
func (s *System) RandomizeRequests() { s.request.Store(s.Env.Uint64() >> 2) }
