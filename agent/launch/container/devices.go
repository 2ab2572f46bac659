package container

// GPUs and NPUs, as their vendors describe them for the Container Device Interface (CDI).

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	"tags.cncf.io/container-device-interface/pkg/cdi"
	"tags.cncf.io/container-device-interface/pkg/parser"
)

// Card is a GPU or an NPU of the node.
type Card struct {
	Type   string // "GPU" or "NPU"
	Number int    // its name in CDI
}

// matches reports whether a qualified name of CDI means this card. The node offers only NVIDIA's GPUs.
func (c Card) matches(qualified string) bool {
	vendor, class, name := parser.ParseDevice(qualified)
	return strings.EqualFold(class, c.Type) && name == strconv.Itoa(c.Number) && (c.Type != "GPU" || vendor == "nvidia.com")
}

func (c Card) missing(cache *cdi.Cache) error {
	remedy := "describe it in /etc/cdi with the kind VENDOR/npu"
	if c.Type == "GPU" {
		remedy = "install NVIDIA's container toolkit, and run `sudo nvidia-ctk cdi generate --output=/etc/cdi/nvidia.yaml`"
	}
	if err := cache.Refresh(); err != nil {
		remedy = "correct this first: " + err.Error()
	}
	return fmt.Errorf("no CDI file of the node describes %s %d; %s", c.Type, c.Number, remedy)
}

// addCards adds the device files, libraries, variables and hooks of the container's cards.
func (s *Spec) addCards(c *specs.Spec) error {
	if len(s.Cards) == 0 {
		return nil
	}
	cache, err := cdi.NewCache(cdi.WithAutoRefresh(false))
	if err != nil {
		return err
	}
	var names []string
	described := cache.ListDevices()
	for _, card := range s.Cards {
		at := slices.IndexFunc(described, card.matches)
		if at < 0 {
			return card.missing(cache)
		}
		names = append(names, described[at])
	}
	if _, err := cache.InjectDevices(c, names...); err != nil {
		return fmt.Errorf("%w; generate the node's CDI files again", err)
	}
	// The library asks for ID-mapped mounts, which need root and runc 1.2. A driver's files are readable without them.
	for i, m := range c.Mounts {
		c.Mounts[i].Options = slices.DeleteFunc(m.Options, func(o string) bool { return o == "idmap" || o == "ridmap" })
	}
	if c.Hooks != nil {
		setHookVariables(c.Hooks.CreateContainer)
	}
	for _, device := range c.Linux.Devices {
		// In a user namespace, the runtime mounts the node's file with its owner and mode. The files for displays are optional.
		info, err := os.Stat(device.Path)
		if err == nil && info.Mode()&0o006 != 0o006 && !strings.HasPrefix(device.Path, "/dev/dri/") {
			return fmt.Errorf("a container's user may not open %[1]s; run `sudo chmod a+rw %[1]s` on the node", device.Path)
		}
	}
	return nil
}

// setHookVariables keeps runc from passing the container's variables to hooks that have none. These hooks still see the
// node's files, so an image's LD_PRELOAD must not reach them.
func setHookVariables(hooks []specs.Hook) {
	for i, hook := range hooks {
		if len(hook.Env) == 0 {
			hooks[i].Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
		}
	}
}
