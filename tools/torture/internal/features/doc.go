// Package features uses retention rules, buckets, TTLs, leases, notes, users and roles at random
// (workload.go), and reads everything that a restore must preserve (contents.go).
//
// It predicts no results. The torture and the soak test run it beside their other clients, and
// then compare the cluster with the restore of its continuous backup.
//
// A lifetime is either a few seconds or a day. The short ones expire during a run. The long ones
// remain for the comparison.
package features
