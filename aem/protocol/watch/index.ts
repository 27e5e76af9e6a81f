export { askInStages, findController, type SearchPorts, type SearchStages } from './controller-search.ts'
export { FEED_BUFFER_COUNT_MAX, JobFeed, type FeedSource } from './feed.ts'
export { INITIAL_CURSOR, noticesIn, type Notice, type NoticeCursor } from './notices.ts'
