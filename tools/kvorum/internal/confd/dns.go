package confd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"text/template"
)

// dnsFunctions returns confd's template functions for DNS. They sort their results, so that a server that shuffles its answers
// causes no reload.
func dnsFunctions(ctx context.Context, resolver *net.Resolver) template.FuncMap {
	addresses := func(network string) func(string) ([]string, error) {
		return func(host string) (texts []string, err error) {
			ips, err := resolver.LookupIP(ctx, network, host)
			for _, ip := range ips {
				texts = append(texts, ip.String())
			}
			slices.Sort(texts)
			return texts, unlessNotFound(err)
		}
	}
	return template.FuncMap{
		"lookupIP": addresses("ip"), "lookupIPV4": addresses("ip4"), "lookupIPV6": addresses("ip6"),
		"lookupSRV": func(service, protocol, name string) ([]*net.SRV, error) {
			_, records, err := resolver.LookupSRV(ctx, service, protocol, name)
			text := func(r *net.SRV) string { return fmt.Sprintf("%s%d%d%d", r.Target, r.Port, r.Priority, r.Weight) }
			slices.SortFunc(records, func(a, b *net.SRV) int { return strings.Compare(text(a), text(b)) })
			return records, unlessNotFound(err)
		},
	}
}

// unlessNotFound returns nil if err only means that a name has no records. Other errors fail the rendering, so that a DNS outage
// cannot empty the file.
func unlessNotFound(err error) error {
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return nil
	}
	if _, ok := errors.AsType[*net.AddrError](err); ok {
		return nil // the name has only addresses of the other IP version
	}
	return err
}
