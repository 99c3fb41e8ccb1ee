package confd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/kvorum/kvorum/internal/input"
	"github.com/kvorum/kvorum/tools/kvorum/internal/filesync"
	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/render"
)

// emptyStoreRevision is the revision of a store that was never written to.
const emptyStoreRevision = 1

var errNewStore = errors.New("the store is new, and has none of the resource's keys yet (--allow-empty accepts that)")

// staleReloadError is the failure of a reload that was still due from an earlier update. The file itself was up to date.
type staleReloadError struct{ error }

// resource is a template with its keys and its file.
type resource struct {
	name              string // the path of its definition, relative to conf.d
	definition        definition
	source            string   // the path of the template
	root              string   // the key prefix that is removed before the template sees a key, without a final slash
	prefixes          []string // the prefixes to read, each beginning with root
	file              filesync.Single
	allowEmpty        bool
	syncOnly          bool
	logf              func(format string, args ...any)
	updated           bool  // at least one update has succeeded or written the file
	warnedOfNeighbour bool  // the notice of the method selects has been logged
	populated         int64 // the last revision at which the resource had keys
	newStore          bool  // the resource's keys are missing because the store is new, not because they were deleted
}

// definition is the table "template" of a resource's file.
type definition struct {
	Src, Dest, Prefix, Mode string
	Keys                    []string
	UID, GID                *int
	Check                   string `toml:"check_cmd"`
	Reload                  string `toml:"reload_cmd"`
}

// readResource reads the definition of a resource. It also returns the names of unknown settings in it.
func readResource(c Config, name string) (r *resource, unknown []string, err error) {
	var content struct{ Template definition }
	unknown, err = decode(filepath.Join(c.Dir, "conf.d", name), &content)
	if err != nil {
		return nil, nil, err
	}
	if err := checkSpelling(unknown, "src", "dest", "prefix", "mode", "keys", "uid", "gid", "check_cmd", "reload_cmd"); err != nil {
		return nil, nil, err
	}
	d := content.Template
	if d.Src == "" || d.Dest == "" {
		return nil, nil, errors.New("[template] needs src and dest")
	}
	r = &resource{
		name: name, definition: d, syncOnly: *c.SyncOnly,
		source: filepath.Join(c.Dir, "templates", d.Src), allowEmpty: c.AllowEmpty,
		root: strings.TrimSuffix(path.Join("/", cmp.Or(c.Prefix, d.Prefix)), "/"),
		logf: func(format string, args ...any) { c.Logf("%s: %s", name, fmt.Sprintf(format, args...)) },
	}
	for _, key := range d.Keys {
		r.prefixes = append(r.prefixes, path.Join("/", r.root, key))
	}
	if r.syncOnly {
		d.Check, d.Reload = "", ""
	}
	r.file, err = d.file(c)
	return r, unknown, err
}

func (d definition) file(c Config) (f filesync.Single, err error) {
	f.Reload = hook.Command{Name: "reload_cmd", Line: d.Reload, Timeout: c.HookTimeout, Output: c.ReloadOutput, Logf: c.Logf}
	f.Attributes = keyfile.FileAttributes{UID: cmp.Or(d.UID, new(os.Geteuid())), GID: cmp.Or(d.GID, new(os.Getegid())), Public: true}
	if *f.Attributes.UID < 0 || *f.Attributes.GID < 0 {
		return f, errors.New("uid and gid must not be negative")
	}
	if d.Mode != "" {
		mode, err := strconv.ParseUint(strings.TrimPrefix(d.Mode, "0o"), 8, 12)
		if err != nil {
			return f, fmt.Errorf("mode %q: want an octal number, such as \"0644\"", d.Mode)
		}
		f.Attributes.Mode = new(fs.FileMode(mode).Perm())
	}
	check, err := template.New("check_cmd").Parse(d.Check) // without the functions that read keys
	if err != nil {
		return f, err
	}
	f.Check = func(staged string) (hook.Command, error) {
		var line strings.Builder
		err := check.Execute(&line, map[string]string{"src": staged})
		return hook.Command{Name: "check_cmd", Line: line.String(), Timeout: c.HookTimeout}, err
	}
	f.Path, err = filepath.Abs(d.Dest)
	return f, err
}

// lock excludes other processes that update the file.
func (r *resource) lock(ctx context.Context) (unlock func(), err error) {
	return r.file.Lock(ctx, func() { r.logf("waiting for another kvorum sync that is updating %s", r.file.Path) })
}

// awaitsKeys reports whether the store seems to be new and not yet filled. That is the case if the store was found empty or back
// at an earlier revision, and has had none of the resource's keys since then. Writes to other keys do not show that the store is
// ready.
func (r *resource) awaitsKeys(keys keyset.Set) bool {
	if slices.ContainsFunc(r.prefixes, func(prefix string) bool { return keyset.Has(keys, prefix) }) {
		r.populated, r.newStore = keys.Revision(), false
	} else if len(r.prefixes) > 0 && keys.Revision() <= max(r.populated, emptyStoreRevision) {
		r.newStore = true
	}
	return r.newStore
}

// update renders the template, installs the result and reloads.
func (r *resource) update(ctx context.Context, keys keyset.Set) error {
	awaitsKeys := r.awaitsKeys(keys) && !r.allowEmpty
	data, err := r.render(ctx, keys)
	if _, missing := os.Stat(r.file.Path); awaitsKeys && missing == nil && (err != nil || !r.file.Holds(data)) {
		err = errNewStore
	}
	if err != nil {
		return fmt.Errorf("%s is unchanged: %w", r.file.Path, err)
	}
	written, err := r.file.Write(ctx, data)
	if err != nil {
		return err
	}
	if !r.syncOnly { // with --sync-only, a due reload is left to a later run
		err = r.file.ReloadIfDue(ctx)
	}
	var at string
	if len(r.prefixes) > 0 {
		at = fmt.Sprintf("revision %d: ", keys.Revision())
	}
	if written {
		r.logf("%s%s written", at, r.file.Path)
	} else if err == nil && !r.updated {
		r.logf("%s%s is up to date", at, r.file.Path)
	}
	r.updated = r.updated || written || err == nil
	if err != nil && !written {
		return staleReloadError{err}
	}
	return err
}

// render renders the resource's template. It reads the template file each time, because another resource may write that file.
func (r *resource) render(ctx context.Context, keys keyset.Set) ([]byte, error) {
	text, err := input.ReadRawFile(r.source)
	if err != nil {
		return nil, err
	}
	t, err := template.New(filepath.Base(r.source)).
		Funcs(r.visible(keys).functions()).Funcs(functions()).Funcs(dnsFunctions(ctx, net.DefaultResolver)).Parse(string(text))
	if err != nil {
		return nil, err
	}
	return render.Execute(t)
}
