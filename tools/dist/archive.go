package main

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"path"
	"path/filepath"
)

// archive writes the programs, their manual pages and the licenses below folder.
func (r *release) archive(w io.Writer, t target, folder string) error {
	zipped := gzip.NewWriter(w)
	packed := tar.NewWriter(zipped)
	patterns := []string{
		filepath.Join(r.root, "LICENSE"), filepath.Join(r.root, "THIRD_PARTY_NOTICES"),
		filepath.Join(r.programs(t), "*"), filepath.Join(r.work, "man", "*.[18]"),
	}
	for _, pattern := range patterns {
		matches, err := filepath.Glob(pattern) // sorted
		if err != nil {
			return err
		}
		for _, file := range matches {
			name := path.Join(folder, filepath.Base(file))
			if filepath.Dir(file) == filepath.Join(r.work, "man") {
				name = path.Join(folder, "man", filepath.Base(file))
			}
			if err := r.add(packed, file, name); err != nil {
				return err
			}
		}
	}
	if err := packed.Close(); err != nil {
		return err
	}
	return zipped.Close()
}

// add adds a file, with nothing of the machine where it lies.
func (r *release) add(w *tar.Writer, file, name string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	mode := int64(0o644)
	if info.Mode()&0o100 != 0 {
		mode = 0o755
	}
	if err := w.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: info.Size(), ModTime: r.time}); err != nil {
		return err
	}
	_, err = io.Copy(w, f)
	return err
}
