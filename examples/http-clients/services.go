// An HTTP client that follows cserf's DNS. Use it instead of http.DefaultClient, which keeps a connection
// for as long as it is used at least every 90 seconds, and so never leaves a drained instance while it is busy.
package main

import (
	"context"
	"net"
	"net/http"
	"time"
)

var client = &http.Client{
	Timeout:   10 * time.Second,
	Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true},
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: 250 * time.Millisecond}
	for retries := 30; ; retries-- {
		conn, err := dialer.DialContext(ctx, network, address)
		if err == nil || retries == 0 || ctx.Err() != nil {
			return conn, err
		}
		time.Sleep(50 * time.Millisecond)
	}
}
