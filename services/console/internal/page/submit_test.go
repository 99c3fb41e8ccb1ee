package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// counter is a form whose answer is the number of times that it was handled.
type counter struct {
	submissions
	handled int
	acts    bool
	padding int
	before  func()
}

func (c *counter) submit(id string) (answer int) {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/count", nil)
	r.PostForm = url.Values{formID: {id}}
	c.serve(w, r, func(w http.ResponseWriter, _ *http.Request) bool {
		if c.before != nil {
			c.before()
		}
		c.handled++
		w.WriteHeader(http.StatusOK)
		fmt.Fprintln(w, c.handled)
		w.Write(make([]byte, c.padding))
		return c.acts
	})
	fmt.Fscan(w.Body, &answer)
	return answer
}

func TestRepeatWaitsForTheFirstAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proceed, answers := make(chan struct{}), make(chan int)
		c := &counter{before: func() { <-proceed }}
		for range 2 {
			go func() { answers <- c.submit("a") }()
		}
		synctest.Wait()
		close(proceed)
		must.Equal(t, [2]int{<-answers, <-answers}, [2]int{1, 1})
		must.Equal(t, c.submit("a"), 2) // the first has changed nothing, so it may be tried again
	})
}

func TestKeptAnswersAreBounded(t *testing.T) {
	for fit, padding := range map[int]int{answersMax: 0, 3: answersBytesMax / 4} {
		c := &counter{acts: true, padding: padding}
		for i := range fit {
			c.submit(fmt.Sprint(i))
		}
		must.Equal(t, c.submit("0"), 1)
		c.submit("one more")
		must.Equal(t, c.submit("0"), fit+2)
	}
}
