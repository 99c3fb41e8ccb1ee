package segments

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

func addRevisions(w *Writer, last int64) (err error) {
	for w.Last().Revision < last && err == nil {
		err = errors.Join(w.Append(put(w.Last().Revision+1)), w.Flush())
	}
	return err
}

// The writer stops at every step of a base in the background, and its successor prunes at once.
func TestSavedRevisionSurvivesEveryStepOfAnOverlap(t *testing.T) {
	for steps, crashed := 0, true; crashed; steps++ {
		dir, left := twoChains(t, nil), steps
		w := must.In(t).Get(OpenWriter(t.Context(), faulty{dir, func(_ string, do func() error) error {
			if left--; left < 0 {
				return errors.New("crash")
			}
			return do()
		}}, options(nil)))
		b := must.In(t).Get(w.NewBackgroundBase(t.Context()))
		must.OK(t, b.AddEncoded(must.In(t).Get(proto.Marshal(mark(23)))))
		err := addRevisions(w, 25)
		saved := w.Saved().Revision
		crashed = err != nil || b.Finish() != nil || w.SwitchChain() != nil || addRevisions(w, 25) != nil
		b.Abandon()

		next := must.In(t).Get(OpenWriter(t.Context(), dir, options(nil)))
		prune(next, 1)
		for _, until := range []backup.Until{{}, {Revision: saved}, {Time: time.Unix(saved, 0)}} {
			got := restore(t, dir, until)
			if !strings.HasSuffix(got, fmt.Sprint(saved, "]")) || w.Saved().Revision != saved || strings.Contains(ranges(t, dir), "damaged") {
				t.Fatalf("after %d steps, revision %d was saved; until %v: %s, listed as %s", steps, saved, until, got, ranges(t, dir))
			}
		}
		must.OK(t, addRevisions(next, 26))
		prune(next, 1)
		must.OK(t, next.Close())
		if got := ranges(t, dir); got != "23-26" && (!crashed || got != "20-26") {
			t.Fatalf("after %d steps and a restart: %s", steps, got)
		}
	}
}

func TestSpareNumbersAdaptToSlowBases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := must.In(t).Get(OpenWriter(t.Context(), twoChains(t, nil), options(nil)))
		defer w.Close()
		// mostUnsaved uploads a base for five minutes, with a revision every second.
		mostUnsaved := func() (most int64) {
			b := must.In(t).Get(w.NewBackgroundBase(t.Context()))
			defer b.Abandon()
			must.OK(t, b.AddEncoded(must.In(t).Get(proto.Marshal(w.Last()))))
			prune(w, 1) // which must not abort the upload
			for range 300 {
				time.Sleep(time.Second)
				must.OK(t, errors.Join(w.Append(put(w.Last().Revision+1)), w.Sync()))
				most = max(most, w.Last().Revision-w.saved.Revision)
			}
			must.OK(t, errors.Join(b.Finish(), w.SwitchChain()))
			return most
		}
		if first, second := mostUnsaved(), mostUnsaved(); first > 100 || second > 10 {
			t.Errorf("up to %d revisions were unsaved during the first base, and %d during the second", first, second)
		}
	})
}

func TestFullChainIsSavedAtTheStop(t *testing.T) {
	dir := twoChains(t, nil)
	w := must.In(t).Get(OpenWriter(t.Context(), dir, options(nil)))
	defer must.In(t).Get(w.NewBackgroundBase(t.Context())).Abandon()
	must.OK(t, addRevisions(w, 50))
	if !w.Full() || w.Saved().Revision != 23+spareMin || w.Close() != nil || ranges(t, dir) != "10-13 20-50" {
		t.Errorf("the backup has %s", ranges(t, dir))
	}
}
