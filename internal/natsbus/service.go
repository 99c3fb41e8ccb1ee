package natsbus

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/kvorum/kvorum/libs/api"
)

// ServiceInfo describes an instance of a service to whoever lists them
// (`nats micro ls`, `info`, `stats`).
type ServiceInfo struct {
	Name        string // letters, digits, - and _; the same for all instances
	ID          string // one subject token, unique among instances; empty: a random one
	Version     string // any; see semanticVersion
	Description string
	Metadata    map[string]string
	Endpoints   []Endpoint
}

// Endpoint is one thing that a service answers.
type Endpoint struct {
	Name       string
	Subject    string
	QueueGroup string
}

// EndpointStats is what an instance says of one endpoint's requests so far.
type EndpointStats = micro.EndpointStats

// Announce answers NATS service discovery for an instance until stop is called
// or the connection closes. stats is called for each question, from any
// goroutine. The requests themselves stay the caller's business: the micro
// library would run them one after the other.
func Announce(nc *nats.Conn, info ServiceInfo, stats func() []EndpointStats) (stop func(), err error) {
	if info.ID == "" {
		info.ID = rand.Text()
	}
	if info.Metadata == nil {
		info.Metadata = map[string]string{}
	}
	identity := micro.ServiceIdentity{Name: info.Name, ID: info.ID, Version: semanticVersion(info.Version), Metadata: info.Metadata}
	started := time.Now().UTC()
	answers := map[micro.Verb]func() any{
		micro.PingVerb: func() any { return micro.Ping{ServiceIdentity: identity, Type: micro.PingResponseType} },
		micro.InfoVerb: func() any { return microInfo(identity, info) },
		micro.StatsVerb: func() any {
			s := micro.Stats{ServiceIdentity: identity, Type: micro.StatsResponseType, Started: started}
			for _, e := range stats() {
				s.Endpoints = append(s.Endpoints, &e)
			}
			return s
		},
	}
	var subs []*nats.Subscription
	stop = func() {
		for _, sub := range subs {
			_ = sub.Unsubscribe() // fails where the connection is closed already
		}
	}
	for verb, answer := range answers {
		for _, whose := range [][2]string{{"", ""}, {info.Name, ""}, {info.Name, info.ID}} {
			subject, err := micro.ControlSubject(verb, whose[0], whose[1])
			var sub *nats.Subscription
			if err == nil {
				sub, err = nc.Subscribe(subject, WithValidReply(func(m *nats.Msg) { respondJSON(m, info.ID, answer()) }))
			}
			if err != nil {
				stop()
				return nil, fmt.Errorf("announce service %s: %w", info.Name, err)
			}
			subs = append(subs, sub)
		}
	}
	return stop, nil
}

// semanticVersion makes of a build's version what service discovery demands: itself
// where it is one, such as v1.2.3, else 0.0.0 with the version as build metadata.
func semanticVersion(v string) string {
	if release.MatchString(v) {
		return strings.TrimPrefix(v, "v")
	}
	return strings.TrimSuffix("0.0.0+"+strings.Trim(foreign.ReplaceAllString(v, "-"), "-"), "+")
}

var (
	release = regexp.MustCompile(`^v?(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*)){2}(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?(\+[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$`)
	foreign = regexp.MustCompile(`[^0-9A-Za-z-]+`) // to build metadata
)

func microInfo(identity micro.ServiceIdentity, info ServiceInfo) micro.Info {
	out := micro.Info{ServiceIdentity: identity, Type: micro.InfoResponseType, Description: info.Description, Endpoints: []micro.EndpointInfo{}}
	for _, e := range info.Endpoints {
		out.Endpoints = append(out.Endpoints, micro.EndpointInfo{
			Name: e.Name, Subject: e.Subject, QueueGroup: e.QueueGroup, Metadata: map[string]string{},
		})
	}
	return out
}

// respondJSON answers a question; one without a reply subject, or whose asker
// is gone, gets no answer.
func respondJSON(m *nats.Msg, id string, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		panic("natsbus: encode a service's description: " + err.Error()) // only strings and numbers
	}
	// With this header, the answer is refused if a principal's reply subject makes a request of it.
	_ = m.RespondMsg(&nats.Msg{Header: nats.Header{api.HeaderNode: {api.HeaderText(id)}}, Data: data})
}
