package etcd

import (
	"context"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"

	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb" // registers its messages
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// commands are what a script may do besides calls.
var commands = map[string]func(r *run, line, args string){
	"watch":    (*run).watch,    // creates a watch: the fields of its WatchCreateRequest
	"cancel":   (*run).cancel,   // a watch, by its id
	"canceled": (*run).canceled, // the server cancels one by itself
	"events":   (*run).events,   // all events until now of all watches, or the next so many
	"progress": (*run).progress, // asks for a progress report
	"start":    (*run).start,    // starts a call that waits for others
	"join":     (*run).join,     // the first answer of what was started
	"observe":  (*run).observe,  // follows an election
	"observed": (*run).observed, // the next leader that it tells of
	"GET":      (*run).get,      // a path over HTTP
	"POST":     (*run).post,     // a path and a body
	"etcdctl":  (*run).etcdctl,  // the stock program with these arguments
}

// relative is a revision counted from the start of the case.
var relative = regexp.MustCompile(`@(-?\d+)\b`)

// do carries out the lines of a script. It returns the last call's response, nil
// if that failed.
func (r *run) do(script string) (last proto.Message) {
	for line := range strings.Lines(script) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		name, args, _ := strings.Cut(line, " ")
		args = relative.ReplaceAllStringFunc(args, func(s string) string {
			n, err := strconv.ParseInt(s[1:], 10, 64)
			if err != nil {
				panic(flawf("%s: %w", line, err))
			}
			return strconv.FormatInt(r.normal.base+n, 10)
		})
		if command := commands[name]; command != nil {
			command(r, line, args)
			continue
		}
		last = r.call(line, name, args)
	}
	return last
}

// methods of all services, by their names. Of health checking the service is
// named as well: its Watch is another.
var methods = func() map[string]protoreflect.MethodDescriptor {
	m := map[string]protoreflect.MethodDescriptor{}
	protoregistry.GlobalFiles.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				switch service.ParentFile().Package() {
				case "etcdserverpb", "v3lockpb", "v3electionpb":
					m[string(method.Name())] = method
				case "grpc.health.v1":
					if method.Name() != "List" { // gRPC's own addition
						m["Health/"+string(method.Name())] = method
					}
				}
			}
		}
		return true
	})
	return m
}()

// parse reads a call.
func parse(line, name, args string) (protoreflect.MethodDescriptor, proto.Message) {
	method := methods[name]
	if method == nil {
		panic(flawf("%s: no such RPC", line))
	}
	req := newMessage(method.Input())
	unmarshal(line, args, req)
	return method, req
}

func unmarshal(line, args string, req proto.Message) {
	if err := prototext.Unmarshal([]byte(args), req); err != nil {
		panic(flawf("%s: %w", line, err))
	}
}

// call calls an RPC.
func (r *run) call(line, name, args string) proto.Message {
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	method, req := parse(line, name, args)
	resp, err := r.exchangeWithLeases(ctx, method, req)
	r.record(line, r.text(ctx, resp, err))
	if err != nil {
		return nil
	}
	return resp
}

// text is what is noted of an answer.
func (r *run) text(ctx context.Context, resp proto.Message, err error) string {
	switch {
	case ctx.Err() != nil:
		return nothing
	case err != nil:
		return r.normal.failure(err)
	default:
		return r.normal.message(resp.ProtoReflect())
	}
}

// nothing is the answer that did not come.
const nothing = "nothing came in time"

// exchange gives what a stream brings as one message, which is what the parts of a
// large one make.
func (r *run) exchange(ctx context.Context, method protoreflect.MethodDescriptor, req proto.Message) (proto.Message, error) {
	seen.call(method)
	path := "/" + string(method.Parent().FullName()) + "/" + string(method.Name())
	resp := newMessage(method.Output())
	if !method.IsStreamingServer() {
		return resp, r.conn.Invoke(ctx, path, req, resp)
	}
	stream, err := r.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, path)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(stream.SendMsg(req), stream.CloseSend()); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	for {
		part := newMessage(method.Output())
		if err := stream.RecvMsg(part); errors.Is(err, io.EOF) {
			return resp, nil
		} else if err != nil {
			return nil, err
		}
		proto.Merge(resp, part)
	}
}

func newMessage(d protoreflect.MessageDescriptor) proto.Message {
	t, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	if err != nil {
		panic(err) // every service brings its messages
	}
	return t.New().Interface()
}
