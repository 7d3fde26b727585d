package kubeapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/websocket"

	"github.com/foci-store/foci"
)

// In the protocol execProtocol, the first byte of each WebSocket message names one of these channels.
const (
	execProtocol  = "v4.channel.k8s.io"
	stdoutChannel = 1
	stderrChannel = 2
	statusChannel = 3
)

// Output is the result of a command that has run in a pod.
type Output struct {
	Stdout, Stderr []byte
	Status         int // Status is the exit status.
}

// Exec runs a command in a container, as kubectl exec does. A command that exits with a failure causes no error.
func (c *Client) Exec(ctx context.Context, pod, container string, command ...string) (*Output, error) {
	token, err := c.readFile("token")
	if err != nil {
		return nil, err
	}
	query := url.Values{"container": {container}, "command": command, "stdout": {"true"}, "stderr": {"true"}}
	path := c.path("/api/v1", "pods/"+url.PathEscape(pod)+"/exec?"+query.Encode())
	config, err := websocket.NewConfig(strings.Replace(c.server, "https", "wss", 1)+path, c.server)
	if err != nil {
		return nil, err
	}
	config.Protocol, config.TlsConfig = []string{execProtocol}, c.tls.Clone()
	config.Header.Set("Authorization", "Bearer "+token)
	conn, err := config.DialContext(ctx)
	if err != nil {
		return nil, foci.Errorf(foci.Unreachable, "the Kubernetes API cannot run a command in pod %s: %w", pod, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	conn.MaxPayloadBytes = maxResponse
	return readOutput(func() (message []byte, err error) {
		err = websocket.Message.Receive(conn, &message)
		return message, err
	})
}

// readOutput collects the messages of a command. An output without a final status is an error, because it may be incomplete.
func readOutput(receive func() ([]byte, error)) (*Output, error) {
	channels := map[byte][]byte{}
	for total := 0; ; {
		message, err := receive()
		total += len(message)
		switch {
		case errors.Is(err, io.EOF):
			status, err := exitStatus(channels[statusChannel])
			return &Output{Stdout: channels[stdoutChannel], Stderr: channels[stderrChannel], Status: status}, err
		case err != nil:
			return nil, foci.Errorf(foci.Unreachable, "the command's output was interrupted: %w", err)
		case total > maxResponse:
			return nil, foci.Errorf(foci.Unreachable, "the command's output exceeds %d bytes", maxResponse)
		case len(message) > 0:
			channels[message[0]] = append(channels[message[0]], message[1:]...)
		}
	}
}

// exitStatus decodes the Status object with which Kubernetes ends a command.
func exitStatus(text []byte) (int, error) {
	var status struct {
		Status, Message string
		Details         struct {
			Causes []struct{ Reason, Message string }
		}
	}
	if json.Unmarshal(text, &status) != nil {
		return 0, foci.Errorf(foci.Unreachable, "the command's output ends without an exit status")
	}
	if status.Status == "Success" {
		return 0, nil
	}
	for _, cause := range status.Details.Causes {
		if code, err := strconv.Atoi(cause.Message); cause.Reason == "ExitCode" && err == nil && code != 0 {
			return code, nil
		}
	}
	return 0, foci.Errorf(foci.Unreachable, "the command did not run: %.400q", status.Message)
}
