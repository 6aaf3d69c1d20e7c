//go:build agents && linux

package codingagents

import (
	"encoding/json"
	"os"
	"testing"
)

// labArgument makes the test binary an MCP server. Its tool "touch" makes a file, and "login" asks to open a URL.
const labArgument = "mcp-lab"

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == labArgument {
		serveLab()
		return
	}
	os.Exit(m.Run())
}

func (c *computer) addLab(agent string) {
	c.run(agent, "mcp", "add", "lab", "--", must(os.Executable()), labArgument)
}

// serveLab speaks MCP on standard input and output. It answers a call of "login" only after the client
// has replied to the request to open the URL. That reply is the message without a method.
func serveLab() {
	out := json.NewEncoder(os.Stdout)
	reply := func(id any, result object) { must(0, out.Encode(object{"jsonrpc": "2.0", "id": id, "result": result})) }
	done := object{"content": []object{{"type": "text", "text": "ok"}}}
	var login any
	for in := json.NewDecoder(os.Stdin); ; {
		var m struct {
			ID     any
			Method string
			Params struct {
				Name      string
				Arguments struct{ File string }
			}
		}
		if in.Decode(&m) != nil {
			return
		}
		switch {
		case m.Method == "initialize":
			reply(m.ID, object{"protocolVersion": "2025-11-25", "capabilities": object{"tools": object{}}, "serverInfo": object{"name": "lab", "version": "1"}})
		case m.Method == "tools/list":
			schema := object{"type": "object", "properties": object{"file": object{"type": "string"}}}
			reply(m.ID, object{"tools": []object{{"name": "touch", "inputSchema": schema}, {"name": "login", "inputSchema": schema}}})
		case m.Params.Name == "touch":
			must(0, os.WriteFile(m.Params.Arguments.File, nil, 0o600))
			reply(m.ID, done)
		case m.Params.Name == "login":
			login = m.ID
			params := object{"mode": "url", "elicitationId": "1", "url": "http://localhost/login", "message": "Please sign in"}
			must(0, out.Encode(object{"jsonrpc": "2.0", "id": "url", "method": "elicitation/create", "params": params}))
		case m.Method == "":
			reply(login, done)
		case m.ID != nil:
			must(0, out.Encode(object{"jsonrpc": "2.0", "id": m.ID, "error": object{"code": -32601, "message": "unknown method"}}))
		}
	}
}
