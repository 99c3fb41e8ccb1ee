// Command s3server serves one S3 bucket with gofakes3, on a free port of the loopback interface.
// Tests start it through the package s3test, which injects faults in front of it.
//
//	s3server BUCKET [DIRECTORY]
//
// The objects are files in the directory, or in memory without one. The server prints its address,
// and runs until its standard input is closed, so that it never outlives the test.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3afero"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

func main() {
	if len(os.Args) != 2 && len(os.Args) != 3 {
		log.Fatal("usage: s3server BUCKET [DIRECTORY]")
	}
	backend, err := openBackend(os.Args[1], os.Args[2:])
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	// gofakes3 writes the status of some errors twice, and net/http would log each of them.
	server := &http.Server{Handler: gofakes3.New(backend).Server(), ErrorLog: log.New(io.Discard, "", 0)}
	go func() { log.Fatal(server.Serve(listener)) }()
	fmt.Println(listener.Addr())
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func openBackend(bucket string, directory []string) (gofakes3.Backend, error) {
	if len(directory) == 0 {
		backend := s3mem.New()
		return backend, backend.CreateBucket(bucket)
	}
	objects, err := s3afero.FsPath(directory[0], s3afero.FsPathCreateAll)
	if err != nil {
		return nil, err
	}
	return s3afero.SingleBucket(bucket, objects, nil)
}
