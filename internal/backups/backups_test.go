package backups

import (
	"errors"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/segments"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

var options = segments.Options{Every: time.Second, Log: slog.New(slog.DiscardHandler)}

func saveFile(t *testing.T, location string, revision int64) error {
	f, err := Create(t.Context(), location, nil)
	if err != nil {
		return err
	}
	defer f.Abandon()
	return errors.Join(f.Add(&kvpb.BackupPage{Revision: revision}), f.Finish())
}

func saveSegments(t *testing.T, location string, revision int64) error {
	w, err := OpenSegments(t.Context(), location, options)
	if err != nil || w == nil {
		return err
	}
	b := must.In(t).Get(w.NewBase())
	defer b.Abandon()
	return errors.Join(b.AddEncoded(must.In(t).Get(proto.Marshal(&kvpb.BackupPage{Revision: revision}))), b.Finish(), w.Close())
}

func lastRevision(t *testing.T, location string) (revision int64, err error) {
	err = EachPage(t.Context(), location, nil, func(p *kvpb.BackupPage) error { revision = p.Revision; return nil })
	return revision, err
}

func TestObjectAndPrefixWithOneName(t *testing.T) {
	server := s3test.Use(t)
	must.OK(t, errors.Join(saveFile(t, "s3://backups/a", 1), saveSegments(t, "s3://backups/a", 2), saveSegments(t, "s3://backups/b", 3)))
	if revision, err := lastRevision(t, "s3://backups/a"); err == nil || !strings.Contains(err.Error(), "add a slash") {
		t.Errorf("both: revision %d, %v", revision, err)
	}
	if revision, err := lastRevision(t, "s3://backups/a/"); revision != 2 || err != nil {
		t.Errorf("with a slash: revision %d, %v", revision, err)
	}
	if err := saveFile(t, "s3://backups/b", 4); err == nil || !strings.Contains(err.Error(), "is a continuous backup") {
		t.Errorf("an object that would hide a prefix: %v", err)
	}

	server.Inject(s3test.When(func(r *http.Request) bool { return r.URL.Query().Has("prefix") }, s3test.Refuse(http.StatusForbidden, "AccessDenied")))
	saved := saveFile(t, "s3://backups/c", 5)
	if revision, err := lastRevision(t, "s3://backups/c"); revision != 5 || saved != nil || err != nil {
		t.Errorf("without the permission to list: %v; revision %d, %v", saved, revision, err)
	}
}

func TestOtherURLsAreNotDirectories(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, location := range []string{"s3:/b/p", "S3://b/p", "gs://b/p", "https://user:secret@host/b"} {
		for _, err := range []error{saveFile(t, location, 1), saveSegments(t, location, 1)} {
			if err == nil || !strings.Contains(err.Error(), "s3://BUCKET") || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s: %v", location, err)
			}
		}
	}
	if err := errors.Join(os.Mkdir("gs:", 0o700), saveFile(t, "./gs:/a", 1), saveFile(t, "at12:30", 1)); err != nil {
		t.Error(err)
	}
}
