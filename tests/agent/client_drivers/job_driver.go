// Runs examples/go/job with work that takes the locks of jobs.Job. The arguments are the job's
// directory, the member's name, the name of the work, and job.Options as JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"driver/job"
)

func path(name string) string {
	return filepath.Join(os.Args[1], name)
}

func lock(name string, how int) (*os.File, bool) {
	file, err := os.Create(path(name))
	if err != nil {
		panic(err)
	}
	return file, syscall.Flock(int(file.Fd()), how) == nil
}

func locks(ctx context.Context) error {
	member := os.Args[2]
	if os.Remove(path("fail-once")) == nil {
		return errors.New("the queue is down")
	}
	shared, isAlone := lock("lock", syscall.LOCK_EX|syscall.LOCK_NB)
	defer shared.Close()
	if !isAlone {
		if err := os.WriteFile(path("overlaps"), []byte(member), 0o644); err != nil {
			panic(err)
		}
	}
	own, _ := lock(member+".runs", syscall.LOCK_SH)
	defer own.Close()
	<-ctx.Done()
	time.Sleep(3500 * time.Millisecond)
	return ctx.Err()
}

var works = map[string]func(context.Context) error{
	"locks": locks,
	"returns": func(context.Context) error {
		fmt.Println("started")
		return nil
	},
	"hangs": func(context.Context) error {
		fmt.Println("started")
		select {}
	},
}

func main() {
	var options job.Options
	if err := json.Unmarshal([]byte(os.Args[4]), &options); err != nil {
		panic(err)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	if job.Run(ctx, strings.TrimPrefix(filepath.Base(os.Args[1]), "job-"), options, works[os.Args[3]]) != nil {
		os.Exit(1)
	}
}
