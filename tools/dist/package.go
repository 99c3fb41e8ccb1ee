package main

import (
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// packaged is the package for a system, in a format of nfpm's: deb or rpm.
func (r *release) packaged(t target, format string) file {
	scripts := func(name string) string { return filepath.Join(r.root, "deploy/systemd/package", name) }
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "kvorum", Arch: t.arch, Platform: t.os,
		Version: packageVersion(r.version), VersionSchema: "none",
		Section: "database", Priority: "optional",
		Maintainer:  "Kvorum <dev@kvorum.dev>",
		Homepage:    "https://github.com/kvorum/kvorum",
		License:     "Apache-2.0",
		Description: "distributed key-value store for coordination data\nConfiguration, leader election, service registration and locks, over NATS and\nwith etcd's API. Installing starts nothing.",
		MTime:       r.time, DisableGlobbing: true,
		Depends: []string{"systemd"},
		Scripts: nfpm.Scripts{PostInstall: scripts("installed"), PreRemove: scripts("removing"), PostRemove: scripts("removed")},
		RPM:     nfpm.RPM{BuildHost: "localhost"},
	})
	packager, err := nfpm.Get(format)
	if err != nil {
		return file{"kvorum." + format, func(io.Writer) error { return err }}
	}
	return file{packager.ConventionalFileName(info), func(w io.Writer) error {
		if info.Contents, err = r.contents(t, format); err != nil {
			return err
		}
		return packager.Package(info, w)
	}}
}

// contents are the files of a package and their places.
func (r *release) contents(t target, format string) (list files.Contents, err error) {
	add := func(kind string, mode os.FileMode, place, source string) {
		list = append(list, &files.Content{Type: kind, Source: source, Destination: place,
			FileInfo: &files.ContentFileInfo{Owner: "root", Group: "root", Mode: mode, MTime: r.time}})
	}
	units := filepath.Join(r.root, "deploy/systemd")
	add(files.TypeFile, 0o755, "/usr/bin/kvorum", filepath.Join(r.programs(t), "kvorum"))
	for _, name := range services {
		add(files.TypeFile, 0o755, "/usr/bin/"+name, filepath.Join(r.programs(t), name))
		add(files.TypeFile, 0o644, "/usr/lib/systemd/system/"+name+".service", filepath.Join(units, name+".service"))
		// One drop-in for each unit: kvorum-.service.d would also apply to an administrator's kvorum-* units.
		add(files.TypeFile, 0o644, "/usr/lib/systemd/system/"+name+".service.d/common.conf", filepath.Join(units, "common.conf"))
		// They are the administrator's: an update keeps them.
		conf := name[len("kvorum-"):] + ".conf"
		add(files.TypeConfigNoReplace, 0o644, "/etc/kvorum/"+conf, filepath.Join(units, conf))
		add(files.TypeSymlink, 0, "/usr/share/bash-completion/completions/"+name, "kvorum")
		add(files.TypeSymlink, 0, "/usr/share/fish/vendor_completions.d/"+name+".fish", "kvorum.fish")
	}
	add(files.TypeFile, 0o644, "/usr/lib/systemd/system/kvorum-sync@.service", filepath.Join(units, "kvorum-sync@.service"))
	add(files.TypeFile, 0o644, "/usr/share/kvorum/sync.conf", filepath.Join(units, "sync.conf"))
	add(files.TypeFile, 0o644, "/usr/lib/systemd/system/kvorum-backup.service", filepath.Join(units, "kvorum-backup.service"))
	add(files.TypeFile, 0o644, "/usr/share/kvorum/backup.conf", filepath.Join(units, "backup.conf"))
	add(files.TypeFile, 0o644, "/usr/lib/sysusers.d/kvorum.conf", filepath.Join(units, "sysusers.conf"))
	add(files.TypeFile, 0o644, "/usr/share/doc/kvorum/copyright", filepath.Join(r.root, "LICENSE"))
	add(files.TypeFile, 0o644, "/usr/share/doc/kvorum/THIRD_PARTY_NOTICES", filepath.Join(r.root, "THIRD_PARTY_NOTICES"))
	add(files.TypeFile, 0o644, "/usr/share/bash-completion/completions/kvorum", filepath.Join(r.work, "kvorum.bash"))
	add(files.TypeFile, 0o644, "/usr/share/fish/vendor_completions.d/kvorum.fish", filepath.Join(r.work, "kvorum.fish"))
	zsh := map[string]string{"deb": "vendor-completions", "rpm": "site-functions"}[format]
	add(files.TypeFile, 0o644, "/usr/share/zsh/"+zsh+"/_kvorum", filepath.Join(r.work, "kvorum.zsh"))
	pages, err := filepath.Glob(filepath.Join(r.work, "man", "*.[18]"))
	for _, page := range pages {
		if err := compress(page); err != nil {
			return nil, err
		}
		section := page[len(page)-1:]
		add(files.TypeFile, 0o644, fmt.Sprintf("/usr/share/man/man%s/%s.gz", section, filepath.Base(page)), page+".gz")
	}
	return list, err
}

// compress writes a file's content to one with .gz beside it.
func compress(name string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	f, err := os.Create(name + ".gz")
	if err != nil {
		return err
	}
	defer f.Close()
	zipped := gzip.NewWriter(f)
	if _, err := zipped.Write(text); err != nil {
		return err
	}
	return zipped.Close()
}
