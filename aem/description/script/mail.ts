import type { Draft, Origin } from '../draft.ts'

interface DirectiveValue {
  readonly value: string
  readonly origin: Origin
}

/** Maps mail types to `notify.on` events. `ERROR` comes from VISHNU. */
const EVENTS: Readonly<Record<string, readonly string[]>> = {
  NONE: [],
  BEGIN: ['begin'],
  END: ['end'],
  FAIL: ['fail'],
  TIME_LIMIT: ['fail'],
  INVALID_DEPEND: ['fail'],
  ERROR: ['fail'],
  ALL: ['begin', 'end'],
}

/** Translates the mail address (`to`) and the comma-separated mail types (`of`). Warns if only one is given. */
export function readMail(
  draft: Draft,
  { of, to }: { readonly of: DirectiveValue | undefined; readonly to: DirectiveValue | undefined },
): void {
  if (of?.value.toUpperCase() === 'NONE') return
  if (!of || !to)
    return (
      (of ?? to) && draft.note((of ?? to)!.origin, 'no mail is sent unless both an address and a mail type are given')
    )
  const events = new Set<string>()
  for (const name of of.value.toUpperCase().split(',')) {
    if (!Object.hasOwn(EVENTS, name)) draft.note(of.origin, `mail type ${name} is ignored`)
    else for (const event of EVENTS[name]!) events.add(event)
  }
  if (events.size === 0) return
  const [address = '', ...others] = to.value.split(',')
  try {
    draft.setChecked(['notify', 'mail'], address.replace(/^<(.+@.+)>$/, '$1'), to.origin)
  } catch {
    return draft.note(to.origin, 'this is not an email address, so no mail is sent')
  }
  if (others.length > 0) draft.note(to.origin, `mail goes to ${address} only`)
  draft.set(['notify', 'on'], [...events], of.origin)
}
