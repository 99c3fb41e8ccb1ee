package natsbus

// Anonymous reports whether a principal stands for clients or leaf nodes that connected
// while users were disabled.
func Anonymous(principal string) bool { return principal == "" || principal == principalLeaf }
