package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"lockstep/protocol/admin"
)

type brokersCommand struct {
	List  brokersList  `cmd:"" default:"withargs" help:"Show every logical broker and whether it is live."`
	Stop  brokersStop  `cmd:"" help:"Stop a logical broker. It leaves every ISR and its partitions elect new leaders. Its data directory stays open until clusterd stops."`
	Start brokersStart `cmd:"" help:"Start a stopped broker. It truncates its logs to match the leaders and rejoins. A failed or rejected data directory is reopened and checked."`

	Add     brokersAdd     `cmd:"" help:"Multi-node: move a share of the replicas to a node that has joined. Also undoes a drain."`
	Drain   brokersDrain   `cmd:"" help:"Multi-node: move all replicas off a node, running or not, and place no new ones on it."`
	Remove  brokersRemove  `cmd:"" help:"Multi-node: forget a node that is drained and stopped."`
	Replace brokersReplace `cmd:"" help:"Multi-node: give up the disk of a stopped node, and wait until a node with the same id has copied its replicas."`
}

type brokersList struct {
	httpAddress
	JSON bool `name:"json" help:"Print JSON."`
}

type brokersStop struct {
	httpAddress
	ID int32 `arg:"" help:"Broker id, from 1."`
}

type brokersStart brokersStop

// brokerRow is one element of GET /v1/brokers.
type brokerRow struct {
	ID      int32  `json:"id"`
	Live    bool   `json:"live"`
	Lossy   bool   `json:"lossy"`
	Address string `json:"address"`
	Text    string `json:"text"`

	Node *admin.NodeStatus `json:"node,omitempty"`
}

func (a httpAddress) brokers() (rows []brokerRow, err error) {
	body, err := a.call(http.MethodGet, "/v1/brokers")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(body, &rows); err != nil {
		return nil, fmt.Errorf("the response from %s is not a broker list: %w", a.HTTP, err)
	}
	return rows, nil
}

func (c *brokersList) Run(w io.Writer) error {
	rows, err := c.brokers()
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(w, rows)
	}
	if len(rows) > 0 && rows[0].Node != nil {
		printNodes(w, rows)
		return nil
	}
	t := table{heads: []string{"BROKER", "ADDRESS", "STATE", "REASON"}, names: []int{1}}
	for _, r := range rows {
		state := "live"
		switch {
		case !r.Live:
			state = "stopped"
		case r.Lossy:
			state = "lossy"
		}
		t.add(strconv.Itoa(int(r.ID)), r.Address, state, r.Text)
	}
	t.print(w)
	return nil
}

func (c *brokersStop) Run(w io.Writer) error  { return c.change(w, "stop", "Stopped") }
func (c *brokersStart) Run(w io.Writer) error { return (*brokersStop)(c).change(w, "start", "Started") }

func (c *brokersStop) change(w io.Writer, action, done string) error {
	if _, err := c.call(http.MethodPost, fmt.Sprintf("/v1/brokers/%d/%s", c.ID, action)); err != nil {
		return err
	}
	fmt.Fprintf(w, "%s broker %d\n", done, c.ID)
	return nil
}
