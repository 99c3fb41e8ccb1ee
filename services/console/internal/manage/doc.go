// Package manage has the console's pages for users, roles, buckets, retention rules, quotas, clients, locks and leases.
package manage
