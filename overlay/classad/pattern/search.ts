import type { Program } from './program.ts'
import { isWordCodePoint, type AssertionName } from './syntax.ts'

export interface SearchOptions {
  /** Where to begin, in UTF-16 units. */
  readonly from?: number
  /** A match must begin at `from`. */
  readonly anchored?: boolean
  /** A match must have at least one character. */
  readonly notEmpty?: boolean
}

/** The start and end of the match and of each group, in UTF-16 units; -1 for an unmatched group. */
export type Match = readonly number[]

/** Deducts steps, and returns false if the budget is exhausted. */
export type Charge = (steps: number) => boolean

/** The number of instructions whose initialisation costs one step. */
const CLEARED_PER_STEP = 64

/** Instructions that cost one step. */
const INSTRUCTIONS_PER_STEP = 4

interface Thread {
  readonly at: number
  readonly slots: readonly number[]
}

/**
 * Returns the leftmost match that a backtracking engine would find, undefined if there is none, or `exhausted` if the
 * budget runs out. Threads advance in lockstep and run each instruction at most once per character, so the time is
 * O(text × program).
 */
export function search(
  program: Program,
  text: string,
  charge: Charge,
  { from = 0, anchored = false, notEmpty = false }: SearchOptions = {},
): Match | undefined | 'exhausted' {
  const { instructions, slotCount } = program
  if (!charge(Math.ceil(instructions.length / CLEARED_PER_STEP))) return 'exhausted'
  const seenAt = new Int32Array(instructions.length).fill(-1)
  const initialSlots = Array.from({ length: slotCount }, () => -1)
  let threads: Thread[] = []
  let best: Match | undefined
  for (let position = from; ;) {
    const codePoint = text.codePointAt(position)
    const starting = best === undefined && (!anchored || position === from)
    const ready: Thread[] = []
    let work = 1
    let matched = false
    const follow = (first: Thread): void => {
      const stack = [first]
      for (let thread = stack.pop(); thread !== undefined; thread = stack.pop()) {
        if (seenAt[thread.at] === position) continue
        seenAt[thread.at] = position
        work++
        const instruction = instructions[thread.at]!
        switch (instruction.op) {
          case 'jump':
            stack.push({ at: instruction.to, slots: thread.slots })
            break
          case 'split':
            stack.push({ at: instruction.second, slots: thread.slots }, { at: instruction.first, slots: thread.slots })
            break
          case 'save':
            work += slotCount >> 3
            stack.push({ at: thread.at + 1, slots: thread.slots.with(instruction.slot, position) })
            break
          case 'assertion':
            if (holds(instruction.holds, text, position)) stack.push({ at: thread.at + 1, slots: thread.slots })
            break
          case 'match':
            if (notEmpty && thread.slots[0] === position) break
            best = thread.slots
            matched = true
            return
          case 'character':
            work += instruction.weight
            ready.push(thread)
        }
      }
    }
    // Run threads in priority order. After a match, lower-priority threads can be dropped.
    for (const thread of threads) {
      follow(thread)
      if (matched) break
    }
    if (starting && !matched) follow({ at: 0, slots: initialSlots })
    if (!charge(Math.ceil(work / INSTRUCTIONS_PER_STEP))) return 'exhausted'
    if (codePoint === undefined) return best
    threads = []
    for (const { at, slots } of ready) {
      const instruction = instructions[at]!
      if (instruction.op === 'character' && instruction.accepts(codePoint)) threads.push({ at: at + 1, slots })
    }
    if (threads.length === 0 && (best !== undefined || anchored)) return best
    position += codePoint > 0xffff ? 2 : 1
  }
}

function holds(name: AssertionName, text: string, position: number): boolean {
  switch (name) {
    case 'text-start':
      return position === 0
    case 'text-end':
      return position === text.length
    case 'text-end-or-last-newline':
      return position === text.length || (position === text.length - 1 && text[position] === '\n')
    case 'line-start':
      return position === 0 || text[position - 1] === '\n'
    case 'line-end':
      return position === text.length || text[position] === '\n'
    case 'word-border':
      return isWordBorder(text, position)
    case 'no-word-border':
      return !isWordBorder(text, position)
  }
}

function isWordBorder(text: string, position: number): boolean {
  return isWordCodePoint(text.charCodeAt(position - 1)) !== isWordCodePoint(text.charCodeAt(position))
}
