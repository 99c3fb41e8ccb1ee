// Package input reads what people type, so that the same text means the same in every program: flags, sizes, times, names and small
// text files.
//
//   - flagvalue*.go lets flags take units, and flaghelp*.go formats their help.
//   - size.go, duration.go and moment.go parse sizes and counts, durations, and revisions or times.
//   - name.go finds likely mistakes in names and keys, and spelling.go suggests corrections.
//   - textfile*.go reads passwords, secrets, certificates and settings in the encodings that editors produce.
package input
