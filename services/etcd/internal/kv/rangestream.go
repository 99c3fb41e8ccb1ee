package kv

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// firstChunkKeys bounds the first chunk of a stream, so that it comes soon.
const firstChunkKeys = 10

// RangeStream sends each page of a range as a chunk. Only the last chunk has the header, the count and the More flag. Merged, the
// chunks equal the response of Range.
func (s *Server) RangeStream(r *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	if err := convert.CheckRangeStream(r); err != nil {
		return err
	}
	ctx := stream.Context()
	for p := ReadPages(s.Store, convert.RangeRequest(r), firstChunkKeys); !p.Over(); {
		kvs, err := p.Read(ctx)
		if err != nil {
			return convert.Error(ctx, err)
		}
		chunk := &pb.RangeResponse{Kvs: kvs}
		convert.Finish(r, chunk, false)
		if p.Over() {
			chunk.Header, chunk.More, chunk.Count = p.Header, p.more, p.count
		}
		if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: chunk}); err != nil {
			return err
		}
	}
	return nil
}
