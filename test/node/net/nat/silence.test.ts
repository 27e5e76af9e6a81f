import { expect, test } from 'vitest'
import { Silence } from '../../../../node/net/nat/silence.ts'

/**
 * Plays one round per sign: `w` writes, `r` receives, `b` does both and `.` does neither. Returns one sign per round: `?`
 * for a ping, `!` for silence and `.` otherwise.
 */
function play(rounds: string, { isReplyDue = false } = {}): string {
  const traffic = { sentBytes: 0, receivedBytes: 0 }
  const silence = new Silence({ ...traffic })
  return rounds.replaceAll(/./g, (sign) => {
    if ('wb'.includes(sign)) traffic.sentBytes++
    if ('rb'.includes(sign)) traffic.receivedBytes++
    const verdict = silence.check({ ...traffic }, () => isReplyDue)
    if (verdict !== 'doubtful') return verdict === 'silent' ? '!' : '.'
    silence.notePing({ ...traffic })
    traffic.sentBytes++
    return '?'
  })
}

test.each([
  ['is idle', '........'],
  ['answers at once', 'bbb..bbb'],
  ['answers in the next round', 'wrwrwrwr'],
  ['only receives', 'rrrr....'],
])('never pings a connection that %s', (_, rounds) => {
  expect(play(rounds, { isReplyDue: true })).toBe('........')
})

test('does not ping after one-way messages, unless there are three in a row', () => {
  expect(play('w...w...r.w.')).toBe('............')
  expect(play('w.w.w...')).toBe('....?.!!')
})

test('finds a connection silent four rounds after an unanswered request', () => {
  expect(play('w....', { isReplyDue: true })).toBe('.?.!!')
})

test('pings once during a long request to a peer that answers pings', () => {
  expect(play('w.r.......', { isReplyDue: true })).toBe('.?........')
})

test('takes any late byte for an answer', () => {
  expect(play('w...r...', { isReplyDue: true })).toBe('.?.!....')
})

test('counts only the bytes that arrive after a ping', () => {
  const silence = new Silence({ sentBytes: 0, receivedBytes: 0 })
  const traffic = { sentBytes: 0, receivedBytes: 5 }
  silence.notePing(traffic)
  expect([1, 2].map(() => silence.check(traffic, () => false))).toEqual(['working', 'silent'])
  expect(silence.isSilent(traffic)).toBe(true)
  expect(silence.isSilent({ ...traffic, receivedBytes: 6 })).toBe(false)
})
