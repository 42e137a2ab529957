package config

import (
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"lockstep/protocol/properties"
)

// Kafka's settings for what clusterd configures with flags.
const (
	kafkaListeners   = "listeners"
	kafkaAdvertised  = "advertised.listeners"
	kafkaLogDirs     = "log.dirs"
	kafkaLogDir      = "log.dir"
	kafkaControllers = "controller.listener.names"
)

var flagSettings = []string{kafkaListeners, kafkaAdvertised, kafkaLogDirs, kafkaLogDir}

// applyKafkaFlags moves those settings from Set into the flags they stand for.
func (c *Config) applyKafkaFlags() {
	defaultDirs := c.DataDir
	usedDefault := c.report.origins["--data-dir"].source == fromDefault
	c.adopt(kafkaLogDirs, "--data-dir", &c.DataDir)
	c.adopt(kafkaLogDir, "--data-dir", &c.DataDir)
	if usedDefault && c.report.origins["--data-dir"].source == fromKafkaEnv {
		c.checkNotAbandoned(defaultDirs[0])
	}

	listeners := c.adopt(kafkaListeners, "--kafka-listen", &c.KafkaListen)
	if listeners {
		c.KafkaListen = c.withoutControllers(c.KafkaListen)
	}
	if c.adopt(kafkaAdvertised, "--advertise", &c.Advertise) {
		c.Advertise = c.withoutControllers(c.Advertise)
		c.matchAdvertised()
	}
	if listeners {
		c.advertiseHostname()
	}
}

// adopt gives a flag the value of a Kafka setting, unless the flag was set with at least the same precedence.
func (c *Config) adopt(setting, flag string, target *[]string) bool {
	value, adopted := c.adoptOne(setting, flag, len(*target) > 0)
	if adopted {
		*target = properties.List(value)
	}
	return adopted
}

// adoptOne removes a Kafka setting, and returns its value if the flag is to take it.
func (c *Config) adoptOne(setting, flag string, flagHasValue bool) (value string, adopted bool) {
	value, set := c.Set[setting]
	if !set {
		return "", false
	}
	delete(c.Set, setting)
	from := c.report.origins[setting]
	if flagHasValue && c.report.origins[flag].source <= from.source {
		c.report.warn("%s: %s is overridden by %s", from, setting, c.flag(flag, ""))
		return "", false
	}
	c.report.setOrigin(flag, origin{from.source, from.String() + ": " + setting})
	return value, true
}

func splitListener(text string) (name, address string) {
	if name, address, named := strings.Cut(text, "://"); named {
		return strings.ToUpper(name), address
	}
	return "PLAINTEXT", text
}

// addressOf returns the address of the listener with that name in a list, or "".
func addressOf(name string, list []string) string {
	for _, text := range list {
		if other, address := splitListener(text); other == name {
			return address
		}
	}
	return ""
}

// isController reports whether a listener is one of KRaft's. The controller runs inside this process and needs no port.
func (c *Config) isController(name string) bool {
	return slices.Contains(properties.List(strings.ToUpper(c.Set[kafkaControllers])), strings.ToUpper(name))
}

func (c *Config) withoutControllers(list []string) []string {
	return slices.DeleteFunc(list, func(text string) bool {
		name, _ := splitListener(text)
		return c.isController(name)
	})
}

// matchAdvertised reconciles advertised.listeners with listeners that were configured elsewhere, or not at all.
func (c *Config) matchAdvertised() {
	listen, advertised := c.report.origins["--kafka-listen"], c.report.origins["--advertise"]
	switch {
	case listen.source == fromDefault && len(c.Advertise) > 0:
		// Kafka's image listens on every interface, on the advertised ports.
		c.KafkaListen = nil
		c.report.setOrigin("--kafka-listen", origin{advertised.source, advertised.where + ": implied listener"})
		for _, text := range c.Advertise {
			name, address := splitListener(text)
			if host, port, err := splitPort(address); err == nil && (c.InsecureListen || !loopback(host)) {
				address = net.JoinHostPort("0.0.0.0", strconv.Itoa(port))
			}
			c.KafkaListen = append(c.KafkaListen, name+"://"+address)
		}
	case listen.source < advertised.source:
		c.Advertise = slices.DeleteFunc(c.Advertise, func(text string) bool {
			name, address := splitListener(text)
			bound := addressOf(name, c.KafkaListen)
			_, boundPort, _ := splitPort(bound)
			if bound == "" {
				c.report.warn("%s: %s is ignored, because %s has no listener of that name", advertised, text, c.flag("--kafka-listen", ""))
			} else if _, port, err := splitPort(address); err == nil && port != boundPort {
				c.report.warn("%s sends clients to %s, but the listener is on %s; set --advertise unless that port is forwarded", advertised, address, bound)
			}
			return bound == ""
		})
	}
}

// advertiseHostname follows Kafka, where an address without a host is advertised with the name of the machine.
func (c *Config) advertiseHostname() {
	hostname, err := os.Hostname()
	if err != nil {
		return // the listener check then asks for an advertised address
	}
	for i, text := range c.Advertise {
		c.Advertise[i] = strings.Replace(text, "://:", "://"+hostname+":", 1)
	}
	for i, text := range c.KafkaListen {
		name, address := splitListener(text)
		byPosition := i < len(c.Advertise) && !strings.Contains(c.Advertise[i], "://")
		if strings.HasPrefix(address, ":") && !byPosition && addressOf(name, c.Advertise) == "" {
			c.Advertise = append(c.Advertise, name+"://"+hostname)
		}
	}
}
