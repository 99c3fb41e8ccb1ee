package recent

// Heed has the poll leave out the events of other keys than those for which heeded is true.
//
// Deprecated: give the request a key range instead.
func (p *Poll) Heed(heeded func(key []byte) bool) { p.query.Heeded = heeded }

// Heeds reports whether Heed was called.
//
// Deprecated: see Heed.
func (p *Poll) Heeds() bool { return p.query.Heeded != nil }
