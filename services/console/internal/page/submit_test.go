package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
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
	target  string // of a redirect
	session string
	before  func()
}

func (c *counter) submit(id string) (answer int) {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/count", nil)
	r.PostForm = url.Values{formID: {id}}
	r.AddCookie(&http.Cookie{Name: "kvorum-console", Value: c.session})
	c.serve(w, r, func(w http.ResponseWriter, _ *http.Request) bool {
		if c.before != nil {
			c.before()
		}
		c.handled++
		w.Header().Set("Location", c.target)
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
	for fit, c := range map[int]*counter{answersMax: {}, 3: {padding: answersBytesMax / 4}, 7: {target: strings.Repeat("x", answersBytesMax/8)}} {
		c.acts = true
		for i := range fit {
			c.submit(fmt.Sprint(i))
		}
		must.Equal(t, c.submit("0"), 1)
		c.submit("one more")
		must.Equal(t, c.submit("0"), fit+2)
	}
}

func TestOversizedAnswerKeepsTheOthers(t *testing.T) {
	c := &counter{acts: true}
	c.submit("small")
	c.padding = answersBytesMax
	c.submit("large")
	must.Equal(t, c.submit("small"), 1)
}

func TestAnswersBelongToTheirSession(t *testing.T) {
	c := &counter{acts: true, session: "alice"}
	c.submit("a")
	for i, other := range []string{"bob", ""} {
		c.session = other
		must.Equal(t, c.submit("a"), i+2)
	}
}
