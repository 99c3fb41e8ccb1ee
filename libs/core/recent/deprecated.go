package recent

// Heed restricts the poll to the events of the keys for which heeded returns true.
//
// Deprecated: give the request a key range instead.
func (p *Poll) Heed(heeded func(key []byte) bool) { p.query.Heeded = heeded }

// Heeds reports whether Heed was called.
//
// Deprecated: see Heed.
func (p *Poll) Heeds() bool { return p.query.Heeded != nil }
