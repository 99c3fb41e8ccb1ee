package kvpb

// TakesNote reports whether a request accepts the header Kv-Note: whether requests of its
// type can make a revision.
func TakesNote(request any) bool {
	switch request.(type) {
	case *PutRequest, *DeleteRangeRequest, *TxnRequest, *LeaseRevokeRequest, *LockRequest, *UnlockRequest, *ProclaimRequest,
		*BucketWriteRequest, *BucketPurgeRequest, *BucketDeleteRequest:
		return true
	}
	return false
}
