/** The three modes of a link, with a second OpenLake cluster as the remote. */
import { fetchCases } from './fetch-cases.ts';
import { sideBySide, startLinkedCluster } from './linked-cluster.ts';
import { startOpenLakeRemote } from './remotes.ts';
import { uploadCases } from './upload-cases.ts';

await using store = await startOpenLakeRemote();
await using linked = await startLinkedCluster(store);

await sideBySide('a link to OpenLake', () => {
  uploadCases(linked);
  fetchCases(linked);
});
