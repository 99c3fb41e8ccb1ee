package admincmd

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// hubExport is a subject of the store that the NATS account of the leaf node link exports to the hub's other accounts.
type hubExport struct{ kind, name, subject string }

var eventExports = []hubExport{
	{"stream", "kvwatch", api.SubjectWatch + ">"},
	{"stream", "kvtail", "kvtail.>"},
	{"stream", "kvprogress", api.SubjectProgress},
}

// discoveryExport is the name of the export of NATS service discovery, where every node answers.
const discoveryExport = "discovery"

func (c *hubConfig) exports() []hubExport {
	all := append([]hubExport{{"service", "kv", "kv.>"}}, eventExports...)
	// Without a prefix, the store's service discovery would mix with that of the importing account's own services.
	if c.Prefix != "" {
		all = append(all, hubExport{"service", discoveryExport, "$SRV.>"})
	}
	if c.Domain != "" {
		all = append(all, hubExport{"service", keyValueExport, "$JS." + c.Domain + ".API.>"},
			hubExport{"service", "keyvalue-flow", "$JS.FC." + c.Domain + ".>"}, hubExport{"service", "keyvalue-acks", "$JS.ACK." + c.Domain + ".>"})
		all = append(all, c.inboxExports()...)
	}
	return all
}

// keyValueExport is the name of the export of the NATS KeyValue API, and the prefix of the names of that API's other exports. Their
// subjects get no --subject-prefix, because the JetStream domain already identifies the store.
const keyValueExport = "keyvalue"

// streamed reports whether a request can get many replies.
func (e hubExport) streamed() bool { return e.name == discoveryExport || e.name == keyValueExport }

// threshold returns the export's response_threshold: how long after a request, or its last reply, NATS passes on further replies.
func (e hubExport) threshold() string {
	if e.name == keyValueExport {
		return "2m" // a consumer's pull requests may wait for long
	}
	return "10s"
}

// discardedSubject is the first token of subjects that nobody subscribes to.
const discardedSubject = "kvdiscarded"

// local returns the subject under which an importing account sees an export.
func (c *hubConfig) local(e hubExport) string {
	if c.Prefix == "" || strings.HasPrefix(e.name, keyValueExport) {
		return e.subject
	}
	return strings.TrimSuffix(c.Prefix, ".") + "." + e.subject
}

type configWriter struct{ strings.Builder }

func (w *configWriter) line(format string, args ...any) { fmt.Fprintf(w, format+"\n", args...) }

// configString writes a string of NATS's configuration format, which has fewer escapes than Go.
func configString(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

func configList(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = configString(v)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// configSizes formats a number of bytes twice: for the NATS server's configuration, where MB means MiB, and for the flags of Kvorum's
// nodes.
func configSizes(n uint64) (hub, node string) {
	text := strconv.FormatUint(n, 10)
	if n%(1<<20) == 0 {
		text = strconv.FormatUint(n>>20, 10)
		return text + "MB", text + "MiB"
	}
	return text, text
}

func (c *hubConfig) server(w *configWriter, urls []string) {
	w.line("# Merge this into the configuration of every server of the hub. Do not append it:")
	w.line("# a second block with the same name replaces the first.")
	w.line("")
	if c.MaxPayload == 0 {
		w.line("# If the hub's max_payload is not 1MB, start the nodes with that size as --leaf-max-payload-bytes.")
	} else {
		hub, node := configSizes(c.MaxPayload)
		w.line("# This limit applies to all clients. Once all servers have it, start the nodes with --leaf-max-payload-bytes %s.", node)
		w.line("max_payload: %s", hub)
	}
	w.line("")
	if c.LinkKey == "" && len(c.Accounts) > 0 {
		w.line("# In a supercluster, print these settings for each cluster with another --link-account.")
		w.line("# Otherwise subscribers get each event several times.")
	}
	if c.hubBefore(noAddressSince) {
		w.line("# Start the nodes with --leaf-old-servers.")
	}
	w.line("leafnodes {")
	c.pings(w)
	w.line("  remotes: [{")
	w.line("    urls: %s", configList(urls))
	if account := cmp.Or(c.LinkKey, c.LinkAccount); account != "" {
		w.line("    account: %s", configString(account))
	}
	var files []string
	for _, f := range [][2]string{{"ca_file", c.CA}, {"cert_file", c.Cert}, {"key_file", c.Key}} {
		if f[1] != "" {
			files = append(files, f[0]+": "+configString(f[1]))
		}
	}
	if files != nil {
		w.line("    tls: { %s }", strings.Join(files, ", "))
	}
	w.line("  }]")
	w.line("}")
}

func (c *hubConfig) accounts(w *configWriter) {
	w.line("# If the hub has no accounts besides the system account, pass --link-account '' and no --account instead.")
	w.line("# This block would turn off its JetStream, and could lock out its clients.")
	w.line("accounts {")
	c.beginAccount(w, c.LinkAccount)
	if len(c.Accounts) == 0 {
		w.line("    # The users of this account reach the store.")
	} else {
		w.line("    exports: [")
		for _, e := range c.exports() {
			many := ""
			if e.streamed() {
				many = `, response_type: "stream", response_threshold: ` + configString(e.threshold())
			}
			w.line("      { %s: %s, accounts: %s%s }", e.kind, configString(e.subject), configList(c.Accounts), many)
		}
		w.line("    ]")
	}
	w.line("  }")
	for _, account := range c.Accounts {
		c.beginAccount(w, account)
		w.line("    # The users of this account reach the store.")
		w.line("    # If they already use one of these subjects for something else, pass --subject-prefix.")
		w.line("    imports: [")
		for _, e := range c.exports() {
			to := ""
			if c.local(e) != e.subject {
				to = ", to: " + configString(c.local(e))
			}
			w.line("      { %s: { account: %s, subject: %s }%s }", e.kind, configString(c.LinkAccount), configString(e.subject), to)
		}
		w.line("    ]")
		w.line("    # Clients cannot forge events, by publishing or with a reply subject.")
		w.line("    mappings: {")
		for _, e := range eventExports {
			w.line("      %s: %s", configString(c.local(e)), configString(discardedSubject+"."+c.local(e)))
		}
		w.line("    }")
		w.line("  }")
	}
	w.line("}")
}

// nscCommands writes the nsc commands that add the exports and imports in operator mode, where they are part of the accounts'
// JWTs. The exports are private, because any account of the operator could import a public export.
func (c *hubConfig) nscCommands(w *configWriter) {
	if len(c.Accounts) == 0 && c.KeepJetStream {
		return
	}
	w.line("")
	w.line("# Run these commands once, then publish the changed accounts (nsc push --all):")
	if !c.KeepJetStream {
		for _, account := range c.ownAccounts() {
			w.line("#   nsc edit account --name %s --js-disable", account)
		}
	}
	if len(c.Accounts) == 0 {
		return
	}
	for _, e := range c.exports() {
		service := ""
		if e.kind == "service" {
			service = " --service"
		}
		if e.streamed() {
			service += " --response-type Stream --response-threshold " + e.threshold()
		}
		w.line("#   nsc add export --account %s --name %s --subject '%s' --private%s", c.LinkAccount, e.name, e.subject, service)
	}
	for _, account := range c.Accounts {
		for _, e := range c.exports() {
			name := c.LinkAccount + "-" + e.name
			token := account + "-" + name + ".jwt"
			w.line("#   nsc generate activation --account %s --subject '%s' --target-account %s --output-file %s", c.LinkAccount, e.subject, account, token)
			w.line("#   nsc add import --account %s --name %s --token %s --local-subject '%s'", account, name, token, c.local(e))
		}
		for _, e := range eventExports {
			w.line("#   nsc add mapping --account %s --from '%s' --to '%s'", account, c.local(e), discardedSubject+"."+c.local(e))
		}
	}
}
