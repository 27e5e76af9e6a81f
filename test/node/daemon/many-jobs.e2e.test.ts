import { expect, test } from 'vitest'
import { TOPICS_COUNT } from '../../../node/net/pubsub/topics.ts'
import { runWatchedJobs } from '../../support/watched-jobs.ts'
import { SEED } from '../../support/seed.ts'

/** 100 jobs with three watchers each take about a minute on two idle cores. `scripts/jobs-thousand.ts` runs more. */
const JOB_COUNT = Number(process.env['ROOST_TEST_JOBS'] ?? 40)
const DAEMON_COUNT = 5
const USER_COUNT = 4
const LIMIT_MS = 800_000

test("early, late and interrupted watchers of many users' jobs see every event exactly once", async () => {
  const seed = SEED
  console.info(`replay: node scripts/jobs-thousand.ts ${DAEMON_COUNT} ${JOB_COUNT} ${USER_COUNT} ${seed}`)
  const options = { daemonCount: DAEMON_COUNT, userCount: USER_COUNT, jobCount: JOB_COUNT, seed, limitMs: LIMIT_MS }
  const { faults, listedByUser, metrics, breakCount, eventCount } = await runWatchedJobs(options)
  expect(faults).toEqual([])
  expect(eventCount).toBeGreaterThanOrEqual(6 * JOB_COUNT)
  expect(breakCount).toBeGreaterThan(JOB_COUNT)
  expect(listedByUser.reduce((sum, count) => sum + count, 0)).toBe(JOB_COUNT)
  expect(metrics['roost_net_event_topics_count']!.max).toBeLessThanOrEqual(TOPICS_COUNT)
  expect(metrics['roost_net_events_refused_rpcs']!.sum).toBe(0)
}, 900_000)
