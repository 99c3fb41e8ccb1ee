package hub

// handout is a batch that has all events of a scope from one revision up to another.
type handout struct {
	scope
	from, upTo int64
	batch      *Batch
}

// handouts are what late watches were given last. Watches of one range fall behind
// together, and clients come back together: what one needs is looked for and
// encoded once, and others get it as it is.
type handouts struct {
	list [handoutsMax]handout
	next int // is replaced
}

func (h *handouts) find(s *scope, from int64) *handout {
	for i := range h.list {
		if o := &h.list[i]; o.from == from && o.scope == *s {
			return o
		}
	}
	return nil
}

// add keeps a handout, and the newest others that fit into bytesMax with it.
func (h *handouts) add(o handout, bytesMax int) {
	h.list[h.next] = o
	for age, bytes := 1, o.batch.bytes; age < handoutsMax; age++ {
		if older := &h.list[(h.next-age+handoutsMax)%handoutsMax]; older.batch != nil {
			if bytes += older.batch.bytes; bytes > bytesMax {
				*older = handout{}
			}
		}
	}
	h.next = (h.next + 1) % handoutsMax
}
