/** Derives the variables that make a node's installer treat a file as the submitter's own tool would. */
import { shellWord } from '../../overlay/index.ts'
import { pytorchPageOf } from './pytorch.ts'

/** The shell fragment that the build script reads beside the main file. */
export const BUILD_SETTINGS = '.roost-build-settings'

const SOURCE_OPTION = /^(-[if]|--(index-url|extra-index-url|find-links|no-index))/
const SHORT_OPTIONS: Readonly<Record<string, string>> = { 'index-url': '|-i', 'find-links': '|-f' }
const PIN = /^([\w.-]+)\s*(?:\[[^\]]*\])?\s*===?\s*([\w.+!-]+)/

/** Returns the settings for the logical lines of all requirements files. `uvSettings` is the text of uv.toml, if any. */
export function pipSettingsOf(lines: readonly string[], uvSettings: string): string[] {
  const pins = lines.flatMap((line) => {
    const [, name, version] = PIN.exec(line) ?? []
    return name && version ? { name, version } : []
  })
  const hasSources = lines.some((line) => SOURCE_OPTION.test(line)) || /index|find-links/.test(uvSettings)
  const pages = hasSources ? [] : [...new Set(pins.flatMap((pin) => pytorchPageOf(pin, pins) ?? []))]
  // uv takes a package only from the first index that has it, whereas pip compares all.
  const comparesIndexes = optionValues(lines, 'extra-index-url').length > 0 && !uvSettings.includes('index-strategy')
  return [
    ...(comparesIndexes ? [defaultSetting('UV_INDEX_STRATEGY', 'unsafe-best-match')] : []),
    ...(lines.includes('--pre') ? [defaultSetting('UV_PRERELEASE', 'allow')] : []),
    ...listSetting('UV_INSECURE_HOST', optionValues(lines, 'trusted-host')),
    ...listSetting('UV_FIND_LINKS', pages, ','),
    ...listSetting('PIP_FIND_LINKS', pages),
  ]
}

/** Returns the values that logical lines give to an option, which is named in its long form without dashes. */
export function optionValues(lines: readonly string[], option: string): string[] {
  const pattern = new RegExp(`^(?:--${option}[=\\s]${SHORT_OPTIONS[option] ?? ''})\\s*(\\S+)`)
  return lines.flatMap((line) => pattern.exec(line)?.[1] ?? [])
}

/** Sets a variable unless the machine's owner has. */
export function defaultSetting(name: string, value: string): string {
  return `[ -n "$${name}" ] || export ${name}=${shellWord(value)}`
}

/** Adds values to those that the machine's owner has set. */
export function listSetting(name: string, values: readonly string[], separator = ' '): string[] {
  if (values.length === 0) return []
  return [`export ${name}="\${${name}:+$${name}${separator}}"${shellWord(values.join(separator))}`]
}
