package manage

const (
	// clientsMax bounds the users or connections in a list.
	clientsMax = 1000
	// leasesMax bounds the leases that a page reads, and locksMax the locks that it shows, each with up to EntriesMax contenders.
	leasesMax = 1000
	locksMax  = 200
)
