package growth

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/shared/ops"
)

// nativeRequest sends an operation as a stock client does, and returns the reply. The request is in protobuf's text format, and is
// sent as JSON where it has that form. If the operation's subject needs further tokens, they come first, and then the body as it is.
func (s *site) nativeRequest(ctx context.Context, name, text string) (string, error) {
	i := slices.IndexFunc(ops.All, func(op ops.Op) bool { return op.Name == name })
	if i < 0 {
		return "", fmt.Errorf("there is no operation %s", name)
	}
	m := nats.NewMsg(ops.All[i].Subject)
	if tokens, body, _ := strings.Cut(text, " "); tokens != "" && !strings.Contains(tokens, ":") {
		m.Subject, m.Data = strings.TrimSuffix(m.Subject, ".")+"."+tokens, []byte(body)
	} else {
		request := ops.All[i].Request.ProtoReflect().New().Interface()
		err := prototext.Unmarshal([]byte(text), request)
		if err != nil {
			return "", err
		}
		if m.Data, err = kvjson.Marshal(request); err != nil {
			reply, _, err := s.client.Ask(ctx, m.Subject, request)
			if err != nil {
				return "", err
			}
			return string(reply.Data), nil
		}
	}
	reply, err := s.nats.RequestMsgWithContext(ctx, m)
	if err != nil {
		return "", err
	}
	if err := api.ParseError(reply.Header, reply.Data); err != nil {
		return "", err
	}
	return string(reply.Data), nil
}

// natsRequest sends a request of the KeyValue API. It returns the reply's body, or for a delivered entry the subject that acknowledges it.
func (s *site) natsRequest(ctx context.Context, subject, body string) (string, error) {
	// A delivered entry has its own subject, so it needs a subscription of its own.
	if strings.Contains(subject, ".MSG.NEXT.") {
		return s.pull(ctx, subject, body)
	}
	reply, err := s.nats.RequestWithContext(ctx, subject, []byte(body))
	if err != nil {
		return "", err
	}
	if status := reply.Header.Get("Status"); status != "" || strings.Contains(string(reply.Data), `"error":`) {
		return "", fmt.Errorf("refused: %s%s", status, reply.Data)
	}
	return string(reply.Data), nil
}

func (s *site) pull(ctx context.Context, subject, body string) (string, error) {
	sub, err := s.nats.SubscribeSync(nats.NewInbox())
	if err != nil {
		return "", err
	}
	if err := s.nats.PublishRequest(subject, sub.Subject, []byte(body)); err != nil {
		return "", err
	}
	m, err := sub.NextMsgWithContext(ctx)
	if err != nil {
		return "", err
	}
	return m.Reply, sub.Unsubscribe()
}

// etcdMethods are the methods of etcd's API, by names such as KV.Range.
var etcdMethods = func() map[string]protoreflect.MethodDescriptor {
	all := map[string]protoreflect.MethodDescriptor{}
	for _, m := range []proto.Message{&pb.RangeRequest{}, &v3lockpb.LockRequest{}, &v3electionpb.CampaignRequest{}} {
		services := m.ProtoReflect().Descriptor().ParentFile().Services()
		for i := range services.Len() {
			methods := services.Get(i).Methods()
			for j := range methods.Len() {
				all[fmt.Sprint(services.Get(i).Name(), ".", methods.Get(j).Name())] = methods.Get(j)
			}
		}
	}
	return all
}()

// etcdRequest calls a method with a request in protobuf's text format, and returns the last response.
func (s *site) etcdRequest(ctx context.Context, name, text string) (last proto.Message, err error) {
	method := etcdMethods[name]
	if method == nil {
		return nil, fmt.Errorf("there is no method %s", name)
	}
	in, inErr := protoregistry.GlobalTypes.FindMessageByName(method.Input().FullName())
	out, outErr := protoregistry.GlobalTypes.FindMessageByName(method.Output().FullName())
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	request := in.New().Interface()
	if err := prototext.Unmarshal([]byte(text), request); err != nil {
		return nil, err
	}
	if s.etcdToken != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, s.etcdToken)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.etcd.ActiveConnection().NewStream(ctx, &grpc.StreamDesc{ServerStreams: method.IsStreamingServer(), ClientStreams: method.IsStreamingClient()},
		fmt.Sprint("/", method.Parent().FullName(), "/", method.Name()), grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err != nil {
		return nil, err
	}
	if err := stream.SendMsg(request); err != nil {
		return nil, err
	}
	for {
		response := out.New().Interface()
		if err := stream.RecvMsg(response); err == io.EOF {
			return last, nil
		} else if err != nil || s.ends(response) {
			return response, err
		}
		last = response
	}
}

// ends reports whether a response is the last that a job waits for. It also keeps the token of a login.
func (s *site) ends(response proto.Message) bool {
	switch r := response.(type) {
	case *pb.WatchResponse:
		return r.Canceled || len(r.Events) > 0 && strings.HasSuffix(string(r.Events[len(r.Events)-1].Kv.Key), keyName(s.n-1))
	case *pb.SnapshotResponse, *pb.RangeStreamResponse:
		return false
	case *pb.AuthenticateResponse:
		s.etcdToken = r.Token
	case *pb.AuthDisableResponse:
		s.etcdToken = ""
	}
	return true
}
