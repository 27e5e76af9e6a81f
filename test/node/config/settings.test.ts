import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { loadSettings, SETTING_KEYS, type SettingTexts } from '../../../node/config/index.ts'
import { withMergedPlugins } from '../../../node/config/merged-plugins.ts'

let home: string

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'roost-config-'))
})

afterEach(() => {
  rmSync(home, { recursive: true })
})

function settings(
  from: { flags?: SettingTexts; env?: Record<string, string>; configFile?: string; warn?: (text: string) => void } = {},
) {
  const env = { ROOST_CONFIG_DIR: home, HOME: home, ...from.env }
  return loadSettings({
    flags: from.flags ?? {},
    env,
    configFile: from.configFile,
    warn: from.warn,
    pluginNames: ['aem'],
  })
}

function write(text: string): string {
  const file = join(home, 'config.yaml')
  mkdirSync(home, { recursive: true })
  writeFileSync(file, text)
  return file
}

test('reads quoted values, clock times and CR line endings', async () => {
  write('port: 8\nplugins: { aem: { cores: 4, preempt: true, keep: 1h30m00s } }\n')
  const plain = await settings()
  write('# lab\rport: "8"\rplugins: { aem: { cores: "4", preempt: "true", keep: 1:30:00 } }\r')
  expect(await settings()).toEqual(plain)
})

describe('setting precedence', () => {
  test('every setting has a default', async () => {
    const found = await settings()
    expect(found).toMatchObject({
      port: 7667,
      apiPort: 0,
      listen: ['0.0.0.0', '::'],
      logLevel: 'info',
      plugins: { aem: {} },
    })
    expect(found.dataDir).toBe(join(home, '.local/share/roost'))
    expect(found.userDir).toBe(home)
  })

  test('flags override the environment, which overrides the file', async () => {
    write('port: 1\nname: file\nlog-level: warn\n')
    const found = await settings({ flags: { port: '3' }, env: { ROOST_PORT: '2', ROOST_NAME: 'environment' } })
    expect(found).toMatchObject({ port: 3, name: 'environment', logLevel: 'warn' })
  })

  test('an explicit file replaces the default files', async () => {
    write('port: 1\nname: usual\n')
    const file = join(home, 'other.yaml')
    writeFileSync(file, 'port: 5\n')
    const found = await settings({ configFile: file })
    expect(found.port).toBe(5)
    expect(found.name).not.toBe('usual')
  })

  test('merges labels by name', async () => {
    write('labels: { site: lyon, rack: 3 }\n')
    const found = await settings({ env: { ROOST_LABELS: 'rack=4,gpu.driver=550' } })
    expect(found.labels).toEqual({ site: 'lyon', rack: 4, 'gpu.driver': 550 })
  })

  test('a plugin can be configured, enabled without settings or disabled', async () => {
    write('plugins:\n  aem: false\n  some-package: { slots: 4 }\n  other:\n')
    expect((await settings()).plugins).toEqual({ 'some-package': { slots: 4 }, other: {} })
  })

  test.each([
    [
      { cores: 2, isolation: { hideGpus: true } },
      { cores: 2, isolation: { hideGpus: true, network: 'none' } },
    ],
    [{ isolation: { network: 'private' } }, { isolation: { network: 'private' } }],
    [null, { isolation: { network: 'none' } }],
    [false, false],
  ])("a user's plugin settings %j change only what they name of the system's", (aem, merged) => {
    const system = { plugins: { aem: { isolation: { network: 'none' } } } }
    expect(withMergedPlugins([{}, { plugins: { aem } }, system])[0]).toEqual({ plugins: { aem: merged } })
  })

  test('accepts an empty file', async () => {
    write('# nothing yet\n')
    expect((await settings()).port).toBe(7667)
  })

  test('resolves a relative data directory against the working directory', async () => {
    expect((await settings({ flags: { data: 'here' } })).dataDir).toBe(join(process.cwd(), 'here'))
  })
})

describe('invalid settings', () => {
  const malformed = [
    ['a misspelt key', 'name: a\nprot: 3\n', 2, 1, /unknown setting "prot"/],
    ['an out-of-range port', 'port: 70000\n', 1, 1, /port: .*65535/],
    ['text for a number', 'name: a\nport: eight\n', 2, 1, /port: expected a whole number/],
    ['a code fence', '```yaml\nname: a\n```\n', 1, 1, /Markdown/],
    ['a no-break space', 'name:\u00A0a\nport: 8\n', 1, 6, /no-break space/],
    ['an invalid address', 'listen: [127.0.0.1, foo]\n', 1, 21, /expected an IP address/],
    ['a label with a space', 'labels:\n  a b: 3\n', 2, 3, /letters, digits/],
    ['a plugin that is a number', 'plugins:\n  aem: 3\n', 2, 3, /plugins\.aem: expected a map of settings/],
    ['a list that is not closed', 'listen: [\n', 2, 1, /./],
    ['a duplicate key', 'name: a\nname: b\n', 2, 1, /unique/],
    ['a list at the top level', '- 1\n', 1, 1, /the file: expected/],
    ['an unknown level', 'log-level: loud\n', 1, 1, /log-level: .*"debug"/],
  ] as const

  test.each(malformed)('rejects %s with a line and column', async (_, text, line, column, message) => {
    const file = write(text)
    await expect(settings()).rejects.toMatchObject({
      code: 'CONFIG_MALFORMED',
      file,
      line,
      column,
      message: expect.stringMatching(message),
    })
  })

  test('suggests a correction for a misspelt key', async () => {
    write('prot: 3\n')
    await expect(settings()).rejects.toMatchObject({ hint: 'did you mean "port"?' })
  })

  test('rejects an alias bomb', async () => {
    const levels = Array.from({ length: 12 }, (_, level) => `l${level}: &a${level} [${`*a${level - 1},`.repeat(9)}]`)
    write(`l: &a-1 [x]\n${levels.join('\n')}\n`)
    await expect(settings()).rejects.toMatchObject({ code: 'CONFIG_MALFORMED' })
  })

  test('names an invalid variable and its flag', async () => {
    await expect(settings({ env: { ROOST_PORT: 'http' } })).rejects.toMatchObject({
      code: 'CONFIG_MALFORMED',
      message: expect.stringContaining('--port or ROOST_PORT'),
    })
  })

  test('fails if an explicit file is missing', async () => {
    await expect(settings({ configFile: join(home, 'none.yaml') })).rejects.toMatchObject({ code: 'FILE_UNREADABLE' })
  })
})

test('each flag is named after its setting', () => {
  for (const [key, { flag }] of Object.entries(SETTING_KEYS)) if (flag) expect(flag).toBe(`--${key}`)
})

describe('announce', () => {
  test('accepts IP addresses and DNS names from the file, the environment and the flag', async () => {
    write('announce: Grid.example.org:443\n')
    expect((await settings()).announce).toEqual(['/dns/grid.example.org/tcp/443'])
    const env = { ROOST_ANNOUNCE: '203.0.113.7:1, [2001:db8::7]:65535' }
    expect((await settings({ env })).announce).toEqual(['/ip4/203.0.113.7/tcp/1', '/ip6/2001:db8::7/tcp/65535'])
    expect((await settings({ env, flags: { announce: 'vm:7667' } })).announce).toEqual(['/dns/vm/tcp/7667'])
  })

  test.each([
    '',
    'vm',
    'vm:0',
    'vm:65536',
    '0.0.0.0:1',
    '[::]:1',
    '2001:db8::7:1',
    '203.0.113.256:1',
    'a/b:1',
    'tcp://vm:1',
  ])('rejects "%s"', async (announce) => {
    await expect(settings({ flags: { announce } })).rejects.toMatchObject({
      code: 'CONFIG_MALFORMED',
      message: expect.stringMatching(/--announce .*HOST:PORT/),
    })
  })
})

describe('text that looks like a number', () => {
  test('warns about a custom label that loses digits', async () => {
    write('labels: { python: 3.10, quoted: "3.10", driver: 550, share: 0.5, OsVersion: 24.10 }')
    const warnings: string[] = []
    const { labels } = await settings({ env: { ROOST_LABELS: 'rack=007' }, warn: (text) => warnings.push(text) })
    expect(labels).toMatchObject({ python: 3.1, quoted: '3.10', rack: 7 })
    expect(warnings).toEqual([
      'label rack: 007 is read as the number 7; to keep it as text, write "007" with the quotes',
      expect.stringContaining('config.yaml: label python: 3.10 is read as the number 3.1'),
    ])
  })

  test.each(['007', '3.10', '1e3', '0x1F', '.inf', '12345678901234567890', 'True'])('keeps %s', async (text) => {
    write(`
      name: &typed ${text}
      user-name: *typed
      software: [${text}]
      labels: { zone: ${text}, OsVersion: ${text}, pythons: [${text}] }
      sensors: { probe: { run: [echo, ${text}] } }
      plugins: { aem: { batch: { partition: ${text}, account: ${text}, options: [-q, ${text}] } } }
    `)
    expect(await settings({ env: { ROOST_LABELS: `Site=${text}` } })).toMatchObject({
      name: text,
      userName: text,
      software: [text],
      labels: { zone: text, OsVersion: text, pythons: [text], Site: text },
      sensors: { probe: { run: ['echo', text] } },
      plugins: { aem: { batch: { partition: text, account: text, options: ['-q', text] } } },
    })
  })

  test('leaves numeric settings and custom labels as numbers', async () => {
    write('port: &port 7000\nname: *port\nlabels: { price: 0.50, fast: true }\nplugins: { aem: { cores: 2 } }\n')
    expect(await settings()).toMatchObject({
      port: 7000,
      name: '7000',
      labels: { price: 0.5, fast: true },
      plugins: { aem: { cores: 2 } },
    })
  })
})

test('`ephemeral` overrides what would keep data here, says so, and leaves the rest', async () => {
  write('ephemeral: true\nplugins: { aem: { cores: 2, resultStore: 1GiB }, xfs: false }\n')
  const warnings: string[] = []
  const { availability, plugins } = await settings({ warn: (text) => warnings.push(text) })
  expect(availability).toBe('sometimes')
  expect(plugins).toEqual({ aem: { cores: 2, freeze: 0, resultStore: 0, requireBackup: true } })
  expect(warnings).toEqual(['plugins.aem.resultStore is 0 instead, because this machine is ephemeral'])
})
