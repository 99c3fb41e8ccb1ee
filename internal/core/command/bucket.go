package command

import "google.golang.org/protobuf/proto"

// BucketRequest returns the request of a command about buckets, and nil for any other command.
func (c *Command) BucketRequest() proto.Message {
	switch op := c.GetOp().(type) {
	case *Command_BucketWrite:
		return op.BucketWrite
	case *Command_BucketSet:
		return op.BucketSet
	case *Command_BucketPurge:
		return op.BucketPurge
	case *Command_BucketDelete:
		return op.BucketDelete
	case *Command_QuotaStep:
		if r := op.QuotaStep.GetBucket(); r != nil {
			return r
		}
	}
	return nil
}
