package longlived

import (
	"context"
	"path/filepath"
	"time"
)

// TrackBackup counts each new file of events in a following backup as progress.
func (g *Group) TrackBackup(dir string) {
	known := 0
	g.start("backup", time.Second, func(_ context.Context, advance func()) error {
		files, err := filepath.Glob(filepath.Join(dir, "*.events"))
		for ; known < len(files); known++ {
			advance()
		}
		return err
	})
}
