/**
 * Every setting, with the environment variable and flag that override it and its help text. A test checks that
 * docs/reference/configuration.md lists them all.
 */
export const SETTING_KEYS = {
  data: { env: 'ROOST_DATA', flag: '--data', about: "directory for the daemon's keys, database and sockets" },
  user: { env: undefined, flag: undefined, about: "directory for the user's key and certificates" },
  'user-name': { env: 'ROOST_USER_NAME', flag: undefined, about: 'user name to put in new certificates' },
  name: { env: 'ROOST_NAME', flag: '--name', about: 'name of this node (default: the host name)' },
  listen: { env: 'ROOST_LISTEN', flag: '--listen', about: 'IP addresses to listen on' },
  port: { env: 'ROOST_PORT', flag: '--port', about: 'TCP port for other nodes; 0 picks a free port' },
  announce: {
    env: 'ROOST_ANNOUNCE',
    flag: '--announce',
    about: 'HOST:PORT addresses or wss:// URLs at which other nodes reach this one, for example behind NAT',
  },
  connect: {
    env: 'ROOST_CONNECT',
    flag: '--connect',
    about: 'HOST:PORT addresses or wss:// URLs at which this node reaches the grid, such as a forwarded port',
  },
  mdns: { env: 'ROOST_MDNS', flag: '--mdns', about: "find the grid's nodes on the local network by multicast DNS" },
  availability: { env: 'ROOST_AVAILABILITY', flag: undefined, about: 'whether this machine stays up' },
  ephemeral: { env: undefined, flag: undefined, about: 'this machine forgets everything at power-off' },
  'api-port': {
    env: 'ROOST_API_PORT',
    flag: '--api-port',
    about: 'loopback port for the HTTP API; 0 picks a free port',
  },
  resume: { env: 'ROOST_RESUME', flag: undefined, about: 'submit your jobs as if with `--resume`' },
  ui: { env: undefined, flag: undefined, about: 'defaults for the flags of `roost ui`' },
  plugins: {
    env: undefined,
    flag: undefined,
    about: 'settings for each plugin; `false` disables a plugin',
  },
  labels: { env: 'ROOST_LABELS', flag: undefined, about: 'custom attributes of this node' },
  sensors: { env: undefined, flag: undefined, about: 'commands or modules that measure custom dynamic attributes' },
  software: {
    env: 'ROOST_SOFTWARE',
    flag: undefined,
    about: 'programs to advertise in `Software` if they are installed',
  },
  'idle-connections': { env: undefined, flag: undefined, about: 'number of connections that an idle node keeps' },
  discovery: { env: undefined, flag: undefined, about: 'cell size, layout interval, fan-out and fallbacks' },
  'log-level': { env: 'ROOST_LOG_LEVEL', flag: '--log-level', about: 'debug, info, warn or error' },
  'log-size': { env: 'ROOST_LOG_SIZE', flag: undefined, about: 'size at which the log is rotated' },
  'log-files': { env: 'ROOST_LOG_FILES', flag: undefined, about: 'number of rotated logs to keep' },
} as const satisfies Record<string, { env: string | undefined; flag: string | undefined; about: string }>

export type SettingKey = keyof typeof SETTING_KEYS

/** Unparsed settings from flags or environment variables. */
export type SettingTexts = Readonly<Partial<Record<SettingKey, string>>>
