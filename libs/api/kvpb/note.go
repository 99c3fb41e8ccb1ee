package kvpb

// TakesNote reports whether a request accepts the header Kv-Note. That is so for the types of requests that can create a
// revision.
func TakesNote(request any) bool {
	switch request.(type) {
	case *PutRequest, *DeleteRangeRequest, *TxnRequest, *LeaseRevokeRequest, *LockRequest, *UnlockRequest, *ProclaimRequest,
		*BucketWriteRequest, *BucketPurgeRequest, *BucketDeleteRequest:
		return true
	}
	return false
}
