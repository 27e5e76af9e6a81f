import { ELEMENTS_COUNT_MAX } from '../../protocol/index.ts'
import type { Draft } from '../draft.ts'
import { quote, type Template } from '../shell.ts'
import { SWEEP } from './names.ts'
import { findTargets, type Target } from './path.ts'
import type { Element } from './xml.ts'

/** The values of one assignment: counted up, or listed. */
interface Values {
  readonly count: number
  /** Shell text for the value at a position, which is shell arithmetic of factors. */
  readonly at: (position: string) => string
}

interface Change extends Target {
  readonly variable: string
}

/**
 * A parameter sweep (GFD.149) is an array, whose elements count from 0. What is assigned in one `Sweep` changes together; one within another
 * runs through all its values for each of the outer. The values are found where the element runs, in variables of its shell.
 */
export class Sweep {
  readonly #changes = new Map<Element, Change[]>()
  readonly #used = new Set<Element>()
  readonly #draft: Draft
  /** Shell commands that set the variables. */
  readonly before: readonly string[]

  constructor(root: Element, draft: Draft) {
    this.#draft = draft
    const before: string[] = []
    const sweeps = sweepsIn(root)
    const read = (sweep: Element, isOutermost: boolean): number => {
      const [inner, another] = sweepsIn(sweep)
      if (another) throw draft.unsupported(another.origin, 'one sweep within another is known, not two side by side')
      const innerCount = inner ? read(inner, false) : 1
      const assignments = sweep.children.filter((one) => one.name === 'Assignment')
      if (assignments.length === 0) throw draft.fault(sweep.origin, 'an `Assignment` is expected here')
      const counts = assignments.map((assignment) => {
        const variable = `SWEEP_${before.length + 1}`
        const values = valuesOf(assignment, draft)
        for (const target of targetsOf(assignment, root, draft)) this.#add({ ...target, variable })
        const round = innerCount === 1 ? 'ROOST_ARRAY_INDEX' : `ROOST_ARRAY_INDEX / ${innerCount}`
        before.push(`${variable}=${values.at(isOutermost ? round : `${round} % ${values.count}`)}`)
        return values.count
      })
      if (new Set(counts).size > 1) throw draft.fault(sweep.origin, 'what changes together has as many values each')
      return counts[0]! * innerCount
    }
    if (sweeps[1]) throw draft.unsupported(sweeps[1].origin, 'one sweep is known, and sweeps within it')
    if (sweeps[0]) draft.set(['array'], `0-${read(sweeps[0], true) - 1}`, sweeps[0].origin)
    this.before = before
  }

  #add(change: Change): void {
    const changes = this.#changes.get(change.element) ?? []
    // What overlaps is refused when the text is read: more than one is rare, and very many are not meant well.
    if (changes.length === CHANGES_COUNT_MAX)
      throw this.#draft.fault(change.element.origin, `at most ${CHANGES_COUNT_MAX} assignments change one text`)
    this.#changes.set(change.element, [...changes, change])
  }

  /** The text of an element as it is, with what changes in it. */
  template(element: Element): Template {
    this.#used.add(element)
    const changes = (this.#changes.get(element) ?? []).toSorted((one, other) => one.start - other.start)
    const parts: (string | { variable: string })[] = []
    let at = 0
    for (const { start, end, variable } of changes) {
      if (start < at) throw this.#draft.fault(element.origin, 'two assignments change the same characters')
      parts.push(element.text.slice(at, start), { variable })
      at = end
    }
    return [...parts, element.text.slice(at)].filter((part) => part !== '')
  }

  /** The same without space around it, which names are written with to be read more easily. */
  name(element: Element): Template {
    const template = this.template(element)
    const last = template.length - 1
    return template
      .map((part, index) => (typeof part === 'string' && index === 0 ? part.trimStart() : part))
      .map((part, index) => (typeof part === 'string' && index === last ? part.trimEnd() : part))
      .filter((part) => part !== '')
  }

  /** The text of an element that is the same for all. */
  text(element: Element): string {
    if (this.#changes.has(element)) throw this.#draft.unsupported(element.origin, FIXED)
    return element.text.trim()
  }

  /** Whatever should change and was read by nobody who can do it. */
  refuseOthers(): void {
    for (const element of this.#changes.keys())
      if (!this.#used.has(element)) throw this.#draft.unsupported(element.origin, FIXED)
  }
}

const FIXED = 'it is the same for the whole sweep'

/** Assignments that change parts of one text. */
const CHANGES_COUNT_MAX = 20

function sweepsIn(element: Element): readonly Element[] {
  return element.children.filter((child) => child.name === 'Sweep' && child.namespace === SWEEP)
}

function targetsOf(assignment: Element, root: Element, draft: Draft): readonly Target[] {
  return assignment.children
    .filter((one) => one.name === 'DocumentNode')
    .flatMap((node) => {
      const bindings = node.children.filter((one) => one.name === 'NamespaceBinding')
      const prefixes = new Map(bindings.map(({ attributes }) => [attributes['prefix'] ?? '', attributes['ns'] ?? '']))
      const match = node.children.find((one) => one.name === 'Match')
      if (!match) throw draft.fault(node.origin, 'a `Match` is expected here')
      return findTargets(root, match.text, { prefixes, draft, origin: match.origin })
    })
}

function valuesOf(assignment: Element, draft: Draft): Values {
  const given = assignment.children.find((one) => one.name !== 'DocumentNode')
  if (!given) throw draft.fault(assignment.origin, '`Values`, `LoopInteger` or `LoopDouble` is expected here')
  if (given.name === 'Values')
    return listed(
      given.children.filter((one) => one.name === 'Value').map((one) => one.text),
      given,
      draft,
    )
  if (given.name !== 'LoopInteger' && given.name !== 'LoopDouble')
    throw draft.unsupported(given.origin, 'this function is not known')
  const [start, end, step] = [['start'], ['end'], ['step', '1']].map(([name, usual]) =>
    Number(given.attributes[name!] ?? usual ?? NaN),
  ) as [number, number, number]
  const isInteger = given.name === 'LoopInteger'
  const count = Math.floor((end - start) / step + (isInteger ? 0 : 1e-9)) + 1
  if (!(count >= 1) || (isInteger && ![start, end, step].every(Number.isSafeInteger)))
    throw draft.fault(
      given.origin,
      'numbers `start`, `end` and `step` that lead from one to the other are expected here',
    )
  if (count > ELEMENTS_COUNT_MAX) throw draft.fault(given.origin, `an array has at most ${ELEMENTS_COUNT_MAX} elements`)
  const left = new Set(
    given.children.filter((one) => one.name === 'Exception').map((one) => Number(one.attributes['value'])),
  )
  if (isInteger && left.size === 0)
    return { count, at: (position) => `$((${start} + ${step === 1 ? position : `${step} * (${position})`}))` }
  const values = Array.from({ length: count }, (_, index) => Number((start + step * index).toPrecision(12)))
  return listed(values.filter((value) => !left.has(value)).map(String), given, draft)
}

function listed(values: readonly string[], given: Element, draft: Draft): Values {
  if (values.length === 0) throw draft.fault(given.origin, 'at least one value is expected here')
  const cases = values.map((value, index) => `(${index}) printf %s ${quote(value)};;`)
  return { count: values.length, at: (position) => `$(case $((${position})) in ${cases.join(' ')} esac)` }
}
