package accounts

import (
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
)

// Export exports the subjects of requests and events from the shared account kv, so that the accounts of principals can import
// them.
func Export(kv *server.Account) error {
	err := kv.AddServiceExport(SubjectAs+"*.kv.>", nil)
	if err == nil { // a streamed response, because every node answers a discovery request
		err = kv.AddServiceExportWithResponse(subjectDiscovery, server.Streamed, nil)
	}
	for _, subject := range Events {
		if err == nil {
			err = kv.AddStreamExport(subject, nil)
		}
	}
	return err
}

// Create sets up the account of a principal's clients or leaf nodes.
func Create(srv *server.Server, client Client, leaf bool) (*server.Account, error) {
	principal := client.Principal
	name, imports := Of(client, leaf)
	if strings.ContainsAny(principal, " .*>\t\r\n"+leafAccountSeparator) {
		return nil, api.Errorf(api.KindInternal, "invalid principal %q: not a subject token", principal)
	}
	kv, err := srv.LookupAccount(KV)
	if err != nil {
		return nil, api.Errorf(api.KindInternal, "the clients' account: %v", err)
	}
	if name == KV || name == Feed || strings.HasPrefix(name, "$") {
		return nil, api.Errorf(api.KindInternal, "invalid principal %q: the server has an account with that name", principal)
	}
	acc, _ := srv.LookupOrRegisterAccount(name) // the account already exists if it was released earlier
	err = divertReplies(acc)
	if err == nil {
		err = importRequests(acc, kv, principal, leaf)
	}
	for _, subject := range imports {
		if err == nil {
			err = acc.AddStreamImport(kv, subject, "")
		}
	}
	if err != nil {
		return nil, api.Errorf(api.KindInternal, "create the account of principal %q: %v", principal, err)
	}
	return acc, nil
}

// importRequests imports the request subjects of the shared account into a principal's account. For leaf nodes, it first maps the
// requests to a subject that a leaf node may not subscribe to. Otherwise one leaf node could read the requests of the principal's
// other leaf nodes, because NATS cannot deny a leaf node subscriptions to the subjects that it publishes on.
func importRequests(acc, kv *server.Account, principal string, leaf bool) error {
	for _, s := range []struct{ from, to string }{{"kv.>", As(principal) + "kv.>"}, {subjectDiscovery, subjectDiscovery}} {
		if leaf {
			if err := acc.AddMapping(s.from, As(principal)+s.from); err != nil {
				return err
			}
			s.from = As(principal) + s.from
		}
		if err := acc.AddServiceImport(kv, s.from, s.to); err != nil {
			return err
		}
	}
	return nil
}

// divertReplies keeps a client from forging watch events by choosing an event subject as its reply subject. CheckReply cannot
// catch that, because the server rewrites a principal's reply subject. So divertReplies maps the event subjects of the
// principal's account to other subjects. Mappings apply to replies, but not to imported events.
func divertReplies(acc *server.Account) error {
	for _, subject := range Events {
		if err := acc.AddMapping(subject, SubjectUnknown+subject); err != nil {
			return err
		}
	}
	return nil
}
