package diagnosis

import (
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// Exposure is a warning about listeners that serve clients without a login.
type Exposure struct {
	Risk      string   // a clause of a sentence, which can be followed by "at" and the listeners
	Advice    string   // a clause of a sentence, which can follow "To prevent that,"
	Listeners []string // one line for each node
}

// Exposures returns the warnings about the nodes' open listeners. They do not change the verdict,
// because a listener may be open on purpose.
func Exposures(all []client.NodeStatus) []Exposure {
	anonymous := Exposure{Risk: "anonymous clients can read and write every key", Advice: api.OpenListenerAdvice}
	shared := Exposure{
		Risk:   "anonymous etcd clients have all permissions of the gateway's own login",
		Advice: "connect the gateway with --secret-file instead of a login in --nats, or require client certificates (--client-cert-auth)",
	}
	for _, n := range all {
		var gateways []string
		for _, address := range n.Status.GetGatewaysWithLogin() {
			gateways = append(gateways, "gateway "+address)
		}
		anonymous.add(n.Status.GetNode(), n.Status.GetOpenListeners())
		shared.add(n.Status.GetNode(), gateways)
	}
	return slices.DeleteFunc([]Exposure{anonymous, shared}, func(e Exposure) bool { return len(e.Listeners) == 0 })
}

func (e *Exposure) add(node string, listeners []string) {
	if len(listeners) > 0 {
		e.Listeners = append(e.Listeners, node+": "+strings.Join(listeners, ", "))
	}
}
