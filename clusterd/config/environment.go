package config

import (
	"path"
	"slices"
	"strings"

	"lockstep/actors/core/controller"
	"lockstep/protocol/properties"
)

// envSpelling is the rule of the apache/kafka image for the part of a variable's name after KAFKA_.
var envSpelling = strings.NewReplacer("___", "-", "__", "_", "_", ".")

// imageSecrets is where that image looks for the files named by KAFKA_SSL_*_FILENAME and KAFKA_SSL_*_CREDENTIALS.
const imageSecrets = "/etc/kafka/secrets"

func envSetting(suffix, value string) (string, string) {
	switch name := envSpelling.Replace(strings.ToLower(suffix)); name {
	case "ssl.keystore.filename", "ssl.truststore.filename":
		return strings.TrimSuffix(name, "filename") + "location", path.Join(imageSecrets, value)
	case "ssl.keystore.credentials", "ssl.truststore.credentials", "ssl.key.credentials":
		dir, file := path.Split(path.Join(imageSecrets, value))
		return strings.TrimSuffix(name, "credentials") + "password", "${directory:" + dir + ":" + file + "}"
	default:
		return name, value
	}
}

// addEnvironment adds the KAFKA_* variables that name broker settings. The prefix is shared with JVM options, client
// applications and Kubernetes service links, so an unknown name is not an error.
func (c *Config) addEnvironment(environ []string) {
	for _, pair := range slices.Sorted(slices.Values(environ)) {
		variable, text, _ := strings.Cut(pair, "=")
		suffix, ok := strings.CutPrefix(variable, "KAFKA_")
		if !ok {
			continue
		}
		text = strings.TrimSpace(text)
		name, value := envSetting(suffix, text)
		if text == "" || !isBrokerSetting(name) {
			c.report.envIgnored = append(c.report.envIgnored, variable)
			continue
		}
		if winner := c.outranks(name); winner != "" {
			c.report.warn("%s is overridden by %s (%s)", variable, winner, c.report.origins[winner])
			continue
		}
		c.Set[name] = value
		c.report.setOrigin(name, origin{fromKafkaEnv, variable})
		if setting, known := controller.FindSetting(name); known && setting.Type != controller.Password && !properties.Secret(name) || slices.Contains(flagSettings, name) {
			variable += "=" + text
		}
		c.report.envApplied = append(c.report.envApplied, variable)
	}
}

func isBrokerSetting(name string) bool {
	if setting, known := controller.FindSetting(name); known {
		return setting.Scope&controller.BrokerScope != 0
	}
	_, guarded := safeguards[name]
	return guarded || hasNoEffect(name) || slices.Contains(flagSettings, name) || strings.HasPrefix(name, listenerPrefix)
}

// outranks returns the setting from a flag or the file that decides the same thing as name, or "". Synonyms count:
// otherwise KAFKA_LOG_RETENTION_MS would cut short the log.retention.hours of the file.
func (c *Config) outranks(name string) string {
	rivals := []string{name}
	if name == kafkaLogDirs {
		rivals = append(rivals, kafkaLogDir)
	}
	for _, s := range controller.Settings {
		if slices.ContainsFunc(s.Defaults, func(synonym controller.Synonym) bool { return synonym.Name == name }) {
			rivals = append(rivals, s.Name)
			for _, synonym := range s.Defaults {
				rivals = append(rivals, synonym.Name)
			}
		}
	}
	for _, rival := range rivals {
		if _, set := c.Set[rival]; set && c.report.origins[rival].source < fromKafkaEnv {
			return rival
		}
	}
	return ""
}
