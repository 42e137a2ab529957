package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
)

type brokersCommand struct {
	List  brokersList  `cmd:"" default:"withargs" help:"Show every logical broker and whether it is live."`
	Stop  brokersStop  `cmd:"" help:"Stop a logical broker. It leaves every ISR and its partitions elect new leaders. Its data directory stays open until clusterd stops."`
	Start brokersStart `cmd:"" help:"Start a stopped broker. It truncates its logs to match the leaders and rejoins. A failed or rejected data directory is reopened and checked."`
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
}

func (c *brokersList) Run(w io.Writer) error {
	body, err := c.call(http.MethodGet, "/v1/brokers")
	if err != nil {
		return err
	}
	var rows []brokerRow
	if err := json.Unmarshal(body, &rows); err != nil {
		return fmt.Errorf("the response from %s is not a broker list: %w", c.HTTP, err)
	}
	if c.JSON {
		return printJSON(w, rows)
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

func (c *brokersStop) Run(w io.Writer) error {
	if _, err := c.call(http.MethodPost, fmt.Sprintf("/v1/brokers/%d/stop", c.ID)); err != nil {
		return err
	}
	fmt.Fprintf(w, "Stopped broker %d\n", c.ID)
	return nil
}

func (c *brokersStart) Run(w io.Writer) error {
	if _, err := c.call(http.MethodPost, fmt.Sprintf("/v1/brokers/%d/start", c.ID)); err != nil {
		return err
	}
	fmt.Fprintf(w, "Started broker %d\n", c.ID)
	return nil
}
