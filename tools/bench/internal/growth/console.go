package growth

import (
	"context"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

var (
	hiddenField = regexp.MustCompile(`<input type="hidden" name="([^"]*)" value="([^"]*)"`)
	alert       = regexp.MustCompile(`role="alert">.*|<h1>.*`)
	browser     = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
)

// visit loads a page of the console, and then submits its form once for each of the submissions, which are fields in the form
// of a query. It returns the last page. The last submission must be accepted.
func (s *site) visit(ctx context.Context, path string, submissions []string) (string, error) {
	status, body, err := s.fetch(ctx, http.MethodGet, path, nil)
	typed := url.Values{}
	for _, submission := range submissions {
		if err != nil {
			return "", err
		}
		form := url.Values{}
		for _, field := range hiddenField.FindAllStringSubmatch(body, -1) {
			form.Set(field[1], html.UnescapeString(field[2]))
		}
		fields, invalid := url.ParseQuery(submission)
		if invalid != nil {
			return "", invalid
		}
		maps.Copy(typed, fields)
		maps.Copy(form, typed)
		status, body, err = s.fetch(ctx, http.MethodPost, path, form)
	}
	if err == nil && len(submissions) > 0 && status != http.StatusSeeOther && !strings.Contains(body, "<h1>Done</h1>") {
		err = fmt.Errorf("the form was not accepted: %s", alert.FindAllString(body, -1))
	}
	return body, err
}

func (s *site) fetch(ctx context.Context, method, path string, form url.Values) (status int, body string, err error) {
	request, err := http.NewRequestWithContext(ctx, method, s.consoleURL+path, strings.NewReader(form.Encode()))
	if err != nil {
		return 0, "", err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := browser.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s: %s", response.Status, alert.FindAll(text, -1))
	}
	return response.StatusCode, string(text), err
}
