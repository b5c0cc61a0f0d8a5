/** The pages below /buckets. */
import type { JSX } from 'react';
import { Route, Routes, useParams } from 'react-router';
import { BucketList } from './bucket-list.tsx';
import { BucketPage, type BucketTab } from './bucket-page.tsx';

export function BucketRoutes(): JSX.Element {
  return (
    <Routes>
      <Route index element={<BucketList />} />
      <Route path=":bucket/:tab?" element={<BucketRoute />} />
    </Routes>
  );
}

function BucketRoute(): JSX.Element {
  const { bucket = '', tab } = useParams();
  const shown: BucketTab = tab === 'settings' || tab === 'connect' ? tab : 'objects';
  return <BucketPage key={bucket} name={bucket} tab={shown} />;
}
