package status

import (
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Requests share a status, but not one that is older than they are.
func TestWaitingRequestsShareAStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, answered := NewReporter(t.Context(), ReporterOptions{}), 0
		statuses := make(chan *kvpb.StatusResponse)
		defer close(statuses)
		go s.answerTogether(s.statuses, func() (*kvpb.StatusResponse, error) { return <-statuses, nil })
		for range 100 {
			s.Ask(&kvpb.StatusRequest{}, func(*kvpb.StatusResponse, error) { answered++ })
			synctest.Wait()
		}
		for _, want := range []int{1, 100} {
			statuses <- &kvpb.StatusResponse{}
			synctest.Wait()
			if answered != want {
				t.Errorf("%d requests are answered, want %d", answered, want)
			}
		}
	})
}
