// Package confd runs the template resources of a confd directory: conf.d/*.toml, templates/ and
// the optional confd.toml. Each resource renders one file from one revision, and has its own
// check, reload and retries.
//
// The files in the directory are trusted. Keys and values are not: they reach only the content
// of the rendered file, never a path or a command.
package confd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/tools/kvorum/internal/filesync"
)

// defaultInterval is confd's polling interval.
const defaultInterval = 10 * time.Minute

// Config is the command line. It overrides confd.toml.
type Config struct {
	Dir         string
	Prefix      string         // replaces the prefix of every resource
	Interval    *time.Duration // how often conf.d is scanned, and templates are rendered even if no key changes; 0 for never
	SyncOnly    *bool          // the check and reload commands are not run
	Debounce    filesync.Debounce
	HookTimeout time.Duration
	AllowEmpty  bool
	Logf        func(format string, args ...any)

	ReloadOutput *os.File // see hook.Command.Output
}

// Resources are the template resources of a directory, in the order of their paths.
type Resources struct {
	config  Config
	valid   []*resource
	invalid int
	notices []string // the notices of the last scan
}

// Load reads a directory. It logs and skips invalid resources, and fails if all are invalid.
// Like confd, it accepts a conf.d without any resource.
func Load(c Config) (*Resources, error) {
	if err := c.readSettings(); err != nil {
		return nil, err
	}
	rs := &Resources{config: c}
	if err := rs.scan(); err != nil {
		return nil, err
	}
	if len(rs.valid) == 0 && rs.invalid > 0 {
		return nil, fmt.Errorf("%s has no valid template resource (*.toml)", filepath.Join(c.Dir, "conf.d"))
	}
	return rs, nil
}

// scan reads conf.d. It keeps the existing *resource for an unchanged definition, so that its state survives. If the directory
// cannot be read, all resources stay as they are.
func (rs *Resources) scan() error {
	dir := filepath.Join(rs.config.Dir, "conf.d")
	names, err := resourceNames(dir)
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	var valid []*resource
	var notices []string
	owners := map[string]string{}
	for _, name := range names {
		r, unknown, err := readResource(rs.config, name)
		if len(unknown) > 0 {
			notices = append(notices, fmt.Sprintf("%s: ignoring %s", name, strings.Join(unknown, ", ")))
		}
		if err == nil && owners[r.file.Path] != "" {
			err = fmt.Errorf("%s has the same dest", owners[r.file.Path])
		}
		if err != nil {
			notices = append(notices, fmt.Sprintf("%s is skipped: %v", name, err))
			continue
		}
		valid, owners[r.file.Path] = append(valid, rs.unchangedOr(r)), name
	}
	if len(names) == 0 {
		notices = append(notices, dir+" has no template resource (*.toml)")
	}
	rs.valid, rs.invalid = valid, len(names)-len(valid)
	rs.report(notices...)
	return nil
}

// unchangedOr returns the resource of the last scan that has the same name and definition as r, or else r.
func (rs *Resources) unchangedOr(r *resource) *resource {
	for _, old := range rs.valid {
		if old.name == r.name && reflect.DeepEqual(old.definition, r.definition) {
			return old
		}
	}
	return r
}

// report logs those notices of a scan of conf.d that the previous scan did not have.
func (rs *Resources) report(notices ...string) {
	for _, notice := range notices {
		if !slices.Contains(rs.notices, notice) {
			rs.config.Logf("%s", notice)
		}
	}
	rs.notices = notices
}

// readSettings reads confd.toml, and ignores its settings for confd's backends.
func (c *Config) readSettings() error {
	var settings struct {
		Prefix      string
		Interval    uint32 // seconds
		Watch, Noop bool
		SyncOnly    bool `toml:"sync-only"`
	}
	path := filepath.Join(c.Dir, "confd.toml")
	unknown, err := decode(path, &settings)
	if err == nil {
		err = checkSpelling(unknown, "prefix", "interval", "watch", "noop", "sync-only")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", path, err)
	}
	if settings.Noop {
		return fmt.Errorf("%s: noop is not supported: remove it to let sync write the files", path)
	}
	c.Prefix, c.SyncOnly = cmp.Or(c.Prefix, settings.Prefix), cmp.Or(c.SyncOnly, &settings.SyncOnly)
	if c.Interval == nil {
		c.Interval = new(time.Duration(0))
		if !settings.Watch {
			*c.Interval = cmp.Or(time.Duration(settings.Interval)*time.Second, defaultInterval)
		}
	}
	return nil
}

func resourceNames(dir string) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && strings.HasPrefix(e.Name(), ".."):
			return fs.SkipDir // in a mounted Kubernetes ConfigMap, these directories have a second copy of every file
		case !e.IsDir() && strings.HasSuffix(name, ".toml"):
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

// decode reads a TOML file into v, and returns the settings for which v has no field.
func decode(path string, v any) (unknown []string, err error) {
	data, err := input.ReadTextFile(path)
	if err != nil {
		return nil, err
	}
	err = toml.NewDecoder(bytes.NewReader(data)).DisallowUnknownFields().Decode(v)
	if missing, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		for _, e := range missing.Errors {
			unknown = append(unknown, strings.Join(e.Key(), "."))
		}
		return unknown, nil
	}
	if e, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := e.Position()
		err = fmt.Errorf("line %d: %w", line, err)
	}
	return nil, err
}

// checkSpelling fails for an unknown setting that resembles a known one. Ignoring it, as confd does, would install a file without
// its check or mode, or from other keys.
func checkSpelling(unknown []string, known ...string) error {
	for _, name := range unknown {
		for _, meant := range known {
			if input.OneEditApart(strings.ToLower(strings.TrimPrefix(name, "template.")), meant) {
				return fmt.Errorf("unknown setting %s: did you mean %s?", name, meant)
			}
		}
	}
	return nil
}
