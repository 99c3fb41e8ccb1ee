package kvpb

// TakesNote reports whether a request accepts the header Kv-Note: whether requests of its
// type can make a revision.
func TakesNote(request any) bool {
	switch request.(type) {
	case *PutRequest, *DeleteRangeRequest, *TxnRequest, *LeaseRevokeRequest, *LockRequest, *UnlockRequest, *ProclaimRequest:
		return true
	}
	return false
}
