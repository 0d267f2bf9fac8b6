// Runs the manual's RunJob with work that takes the locks of jobs.Job. The arguments are the job's
// directory and the member's name.
package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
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

func work(ctx context.Context) error {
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

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	RunJob(ctx, "backup", nil, work)
}
