package files

import (
	"testing"
)

func TestTemplateWritesSeveralFiles(t *testing.T) {
	f := single(t)
	f.put(tree{"/w/sites/a/port": "80", "/w/sites/b/port": "81", "/w/sites/c/port": "82"})
	f.write(tree{
		"site":             "{{range dirs \"sites\"}}{{file (printf \"%s.conf\" .)}}\nlisten {{get (printf \"sites/%s/port\" .)}};\n{{end}}\n",
		"main":             "include sites/*;",
		"out/sites/theirs": "by hand",
	})
	sync := []string{"sync", "/w/", "out", "--once", "--template", "site:sites/", "--template", "main:main.conf",
		"--check", `ls "$KVORUM_DIR/sites" | xargs >>checks`, "--reload", "echo >>reloads"}
	f.run(0, "4 written, 0 deleted", sync...)
	f.write(tree{"out/sites/c.conf": "edited"})
	f.put(tree{"/w/sites/d/port": "83"}, "/w/sites/b/port", "/w/sites/c/port")
	f.run(0, "1 written, 1 deleted", sync...)
	want := tree{"main.conf": "include sites/*;", "sites/a.conf": "listen 80;\n", "sites/c.conf": "edited", "sites/d.conf": "listen 83;\n", "sites/theirs": "by hand"}
	f.equal(f.files("out"), want)
	f.equal(tree{"checks": f.read("checks"), "reloads": f.read("reloads")},
		tree{"checks": "a.conf b.conf c.conf theirs\na.conf c.conf d.conf theirs\n", "reloads": "\n\n"})

	for text, why := range map[string]string{
		`{{file "../x"}}x`:             "invalid file name",
		`{{file ".git/config"}}x`:      "invalid file name",
		`{{file "a"}}x{{file "a"}}y`:   `begins "sites/a" twice`,
		`{{file "a/b"}}x{{file "a"}}y`: "both a file and the directory",
		`x{{file "a"}}y`:               "text outside a file",
		`{{file "a"}}`:                 "would be empty",
		"\n":                           "would have no files",
	} {
		f.write(tree{"bad": text})
		f.run(1, why, "sync", "/w/", "out", "--once", "--template", "bad:sites/")
	}
	f.run(1, "end its DEST with /", "sync", "/w/", "out", "--once", "--template", "site:one.conf")
	f.run(2, "distinct", "sync", "/w/", "out", "--once", "--template", "main:sites/main.conf", "--template", "site:sites/")
	f.run(2, "distinct", "sync", "/w/", "out", "--once", "--template", "site:./", "--template", "main:main.conf")
	f.equal(f.files("out"), want)

	f.run(0, "2 written", "sync", "/w/", "--once", "--template", "site:alone/")
	f.write(tree{"none": ""})
	f.run(0, "2 deleted", "sync", "/w/", "--once", "--template", "none:alone/", "--allow-empty")
	f.equal(f.files("alone"), tree{})

	// A program that is given the directory must find it, even without files.
	const exists = `test -d "$KVORUM_DIR/sites"`
	for _, template := range []string{"none", "site", "none"} {
		f.run(0, "written", "sync", "/w/", "new", "--once", "--template", template+":sites/", "--allow-empty", "--check", exists, "--reload", exists)
	}
}
