package backupcmd

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestLongImportShowsProgress(t *testing.T) {
	r, w := io.Pipe()
	b := &imported{ctx: t.Context(), warnings: w, keys: 7}
	must.OK(t, b.convert(time.Millisecond, func() error {
		if line := must.In(t).Get(bufio.NewReader(r).ReadString('\n')); !strings.Contains(line, "7 keys are copied") {
			t.Error(line)
		}
		return r.Close()
	}))
}
