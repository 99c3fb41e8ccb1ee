package mutant

// TwoPublishers was a bug of the grants to broadcast.
//
// Deprecated: it cannot be planted.
const TwoPublishers Bug = "two-publishers"
