// Requests to the agent's HTTP API.
//
// Each request has a connection of its own, without an http.Client. That keeps the token away from
// any proxy in the environment, and gives every read a timeout, which a stream as a whole must not have.

package job

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"time"
)

const silenceTimeout = 5 * time.Second // The agent sends a heartbeat every two seconds.

var (
	unixAddress    = regexp.MustCompile(`^unix:.*\D`) // "unix:7373" is a port of the host "unix".
	controlPattern = regexp.MustCompile(`[\x00-\x08\x0a-\x1f\x7f]`)
)

// A refusal is an error response of the agent.
type refusal struct {
	Code    string `json:"code"`
	Message string `json:"error"`
}

func (r *refusal) Error() string {
	return r.Message
}

type agent struct {
	network   string
	addresses []string // in the order in which they are tried; none for the default agent
	token     string
}

// newAgent takes an address of the form HOST:PORT, [IPV6]:PORT or unix:PATH, or none.
func newAgent(address, token string) (*agent, error) {
	address = firstOf(address, os.Getenv("SERF_RPC_ADDR"))
	token = firstOf(cleaned(firstOf(token, os.Getenv("SERF_RPC_AUTH"))), "none")
	if controlPattern.MatchString(token) {
		return nil, errors.New("the agent's token contains a control character, which HTTP cannot send")
	}
	if address == "" {
		return &agent{token: token}, nil
	}
	address = cleaned(address)
	if address == "unix:"+setupSocket {
		return &agent{"unix", []string{setupSocket, runtimeSocket}, token}, nil
	}
	if unixAddress.MatchString(address) {
		return &agent{"unix", []string{strings.TrimPrefix(address, "unix:")}, token}, nil
	}
	host, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil || port == "" {
		return nil, fmt.Errorf("invalid agent address %q: expected HOST:PORT, [IPV6]:PORT or unix:PATH", address)
	}
	if host == "" {
		return &agent{"tcp", []string{"127.0.0.1:" + port, "[::1]:" + port}, token}, nil
	}
	return &agent{"tcp", []string{net.JoinHostPort(host, port)}, token}, nil
}

func firstOf(texts ...string) string {
	for _, text := range texts {
		if text != "" {
			return text
		}
	}
	return ""
}

// cleaned removes what a Secret, an editor or an env file adds: whitespace, a byte order mark and quotes.
func cleaned(text string) string {
	const spaces = " \t\r\n\v\f\u00a0\ufeff"
	text = strings.Trim(text, spaces)
	if last := len(text) - 1; last > 0 && (text[0] == '"' || text[0] == '\'') && text[last] == text[0] {
		return strings.Trim(text[1:last], spaces)
	}
	return text
}

func (a *agent) route() (network string, addresses []string) {
	switch {
	case a.addresses != nil:
		return a.network, a.addresses
	case usesDefaultPort():
		return "tcp", []string{defaultAddress}
	default:
		return "unix", []string{setupSocket, runtimeSocket}
	}
}

func (a *agent) dial(ctx context.Context) (net.Conn, error) {
	network, addresses := a.route()
	var first error
	for _, address := range addresses {
		connection, err := (&net.Dialer{Timeout: silenceTimeout}).DialContext(ctx, network, address)
		if err == nil {
			return connection, nil
		}
		if first == nil {
			first = withFix(err, network, address)
		}
	}
	return nil, first
}

// post returns the response's body, which the caller must close. ctx applies only until post returns.
func (a *agent) post(ctx context.Context, target, body string) (*stream, error) {
	connection, err := a.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer closeWhenDone(ctx, connection)()
	response := &stream{connection, bufio.NewReader(connection)}
	// With HTTP/1.0, the response is not chunked.
	request := fmt.Sprintf("POST %s HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
		target, a.token, len(body), body)
	if err = response.begin(request); err != nil {
		connection.Close()
		return nil, err
	}
	return response, nil
}

// closeWhenDone interrupts a blocked read once ctx is canceled, unless the returned function has been called.
func closeWhenDone(ctx context.Context, connection io.Closer) (keepOpen func()) {
	kept := make(chan struct{})
	go func() {
		select {
		case <-ctx.Done():
			connection.Close()
			<-kept
		case <-kept:
		}
	}()
	return func() { kept <- struct{}{} }
}

// A stream is a response that consists of server-sent events.
type stream struct {
	net.Conn
	reader *bufio.Reader
}

type record struct {
	Event, ID, Reason, Message string
	NoRunner                   bool `json:"no_runner"`
	Timeout                    int  // seconds
}

// begin sends the request, and reads the response up to its body.
func (s *stream) begin(request string) error {
	s.SetDeadline(time.Now().Add(silenceTimeout))
	if _, err := io.WriteString(s, request); err != nil {
		return err
	}
	response, err := http.ReadResponse(s.reader, nil)
	if err != nil || response.StatusCode < 300 {
		return err
	}
	refused := &refusal{}
	if json.NewDecoder(response.Body).Decode(refused) != nil || refused.Code == "" {
		return fmt.Errorf("%s has responded with %q; check that it is the agent's rpc_addr", s.RemoteAddr(), response.Status)
	}
	return refused
}

// next reads one line. For a comment or an empty line, it returns an empty record.
func (s *stream) next(timeout time.Duration) (next record, err error) {
	s.SetReadDeadline(time.Now().Add(timeout))
	line, err := s.reader.ReadString('\n')
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("the agent has not responded for %v", timeout)
	case err == io.EOF:
		err = errors.New("the agent has closed the connection")
	case err == nil && strings.HasPrefix(line, "data: "):
		err = json.Unmarshal([]byte(strings.TrimPrefix(line, "data: ")), &next)
	}
	return next, err
}

// hasInput reports whether data or the end of the stream is waiting to be read.
func (s *stream) hasInput() bool {
	s.SetReadDeadline(time.Now().Add(10 * time.Millisecond)) // With no time at all, Go would not try to read.
	_, err := s.reader.Peek(1)
	return !errors.Is(err, os.ErrDeadlineExceeded)
}
