package convert

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/elements"
)

// Unmarshal refuses a request with too many elements before it decodes them.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	txn, isTxn := v.(*txnTarget)
	if isTxn {
		v = txn.request
	}
	m, ok := v.(proto.Message)
	if !ok || data.Len() <= elements.UncheckedBytes || !strings.HasSuffix(string(proto.MessageName(m)), "Request") {
		return c.CodecV2.Unmarshal(data, v)
	}
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	err := elements.Check(whole.ReadOnlyData(), m)
	switch {
	case err == nil:
		return proto.Unmarshal(whole.ReadOnlyData(), m)
	case isTxn:
		txn.err = rpctypes.ErrGRPCTooManyOps
		return nil
	}
	return err
}

// txnTarget wraps the request into which the codec decodes a transaction, so that the codec can refuse the transaction with
// etcd's error, in err. The codec cannot simply return that error, because gRPC reports any error of a codec as an internal
// error.
type txnTarget struct {
	request any
	err     error
}

// WithTxnLimit returns a service whose transactions fail as in etcd if the codec refuses them.
func WithTxnLimit(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	i := slices.IndexFunc(desc.Methods, func(m grpc.MethodDesc) bool { return "/"+desc.ServiceName+"/"+m.MethodName == pb.KV_Txn_FullMethodName })
	if i < 0 {
		return desc
	}
	limited, handler := *desc, desc.Methods[i].Handler
	limited.Methods = slices.Clone(desc.Methods)
	limited.Methods[i].Handler = func(srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor) (any, error) {
		return handler(srv, ctx, func(request any) error {
			target := &txnTarget{request: request}
			if err := decode(target); err != nil {
				return err
			}
			return target.err
		}, interceptor)
	}
	return &limited
}

// LimitJSON wraps the body of a request to the JSON API, so that reading fails once the request has too many elements. It counts
// commas: keys and values are in base64, so every comma separates elements or fields.
func LimitJSON(body io.ReadCloser) io.ReadCloser { return &jsonBody{ReadCloser: body} }

type jsonBody struct {
	io.ReadCloser
	commas int
}

func (b *jsonBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.commas += bytes.Count(p[:n], []byte{','})
	if b.commas > api.MaxRequestElements {
		return 0, rpctypes.ErrTooManyOps
	}
	return n, err
}
