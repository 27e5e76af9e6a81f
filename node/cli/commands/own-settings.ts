import { RoostError } from '../../../overlay/index.ts'
import type { SettingKey, Settings, SettingTexts } from '../../config/index.ts'
import type { Flags } from '../action.ts'
import { isDataExplicit, type Session } from '../session.ts'

/** The flags that override settings. */
export const SETTING_FLAGS = [
  'name',
  'listen',
  'port',
  'announce',
  'connect',
  'api-port',
  'log-level',
] as const satisfies readonly SettingKey[]

/**
 * Loads the settings for the user's own daemon. Refuses if a dev grid is selected, because `roost dev` starts those
 * daemons.
 */
export async function ownSettings(session: Session, flags: Flags): Promise<Settings> {
  if (session.host.env['ROOST_DEV_DIR'] && !isDataExplicit(session.globals, session.host.env))
    throw new RoostError('USAGE', 'ROOST_DEV_DIR is set, so this shell uses a dev grid', {
      hint: 'use `roost dev up` or `roost dev restart K`, or unset ROOST_DEV_DIR',
    })
  return session.settings(settingTexts(flags))
}

export function settingTexts(flags: Flags): SettingTexts {
  return { ...Object.fromEntries(given(flags, SETTING_FLAGS)), ...(flags['mdns'] === true && { mdns: 'true' }) }
}

/** Returns the name and value of each of these flags that was given. Commander stores them under camel-case names. */
export function given<Name extends string>(flags: Flags, names: readonly Name[]): [Name, string][] {
  return names.flatMap((name): [Name, string][] => {
    const text = flags[name.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase())]
    return typeof text === 'string' ? [[name, text]] : []
  })
}
