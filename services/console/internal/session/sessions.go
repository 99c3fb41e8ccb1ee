package session

import (
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"
)

// sessions holds the login sessions under keys that cannot be guessed. A session ends when it has not been used for idleTime.
type sessions[T interface{ leave() }] struct {
	mu  sync.Mutex
	all map[string]*session[T]
}

type session[T any] struct {
	value T
	timer *time.Timer // ends the session after idleTime
}

func (s *sessions[T]) begin(value T) (key string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) >= sessionsMax {
		return "", false
	}
	if s.all == nil {
		s.all = map[string]*session[T]{}
	}
	key = rand.Text()
	s.all[key] = &session[T]{value, time.AfterFunc(idleTime, func() { s.end(key) })}
	return key, true
}

// get finds a session. If use is true, it restarts the session's idle timer.
func (s *sessions[T]) get(key string, use bool) (value T, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.all[key]
	if one == nil {
		return value, false
	}
	if use {
		one.timer.Reset(idleTime)
	}
	return one.value, true
}

func (s *sessions[T]) end(key string) {
	s.mu.Lock()
	one := s.all[key]
	delete(s.all, key)
	s.mu.Unlock()
	if one != nil {
		one.timer.Stop()
		one.value.leave()
	}
}

func (s *sessions[T]) endAll() {
	s.mu.Lock()
	keys := slices.Collect(maps.Keys(s.all))
	s.mu.Unlock()
	for _, key := range keys {
		s.end(key)
	}
}
