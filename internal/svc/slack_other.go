//go:build !linux

package svc

func allowSlack() {}
