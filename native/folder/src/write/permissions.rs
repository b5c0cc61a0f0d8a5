//! A file is written in the staging folder and renamed. It has to end up with the owner, group, mode, ACL and extended attributes that it
//! would have had if it had been written in place: those of the file that it replaces, or those that its folder gives to new files.

use crate::cache::name_cache::Change;
use crate::fault::{fault, is_absent, refusal};
use crate::shared::Shared;
use crate::write::staged::{Staged, create_hidden};
use openlake_io::{AttributeSet, Entry, EntryStatus};
use openlake_object::StoreError;
use std::ffi::{CStr, CString};
use std::io::{self, ErrorKind};

const ACL: &CStr = c"system.posix_acl_access";
const NFS_ACL: &CStr = c"system.nfs4_acl";
const SELINUX: &CStr = c"security.selinux";
/// Attributes of a folder from which those of its new files follow.
const INHERITED: [&CStr; 3] = [c"system.posix_acl_default", NFS_ACL, SELINUX];

/// What a file has besides its content. The set-user-ID and set-group-ID bits and capabilities are left out, as any write clears them.
pub(crate) struct Permissions {
    status: EntryStatus,
    attributes: Vec<(CString, Vec<u8>)>,
}

impl Permissions {
    /// Those of the file `name`, whose status is known.
    pub(crate) fn of_existing(folder: &Entry, name: &[u8], status: EntryStatus) -> io::Result<Permissions> {
        match folder.file(name) {
            Ok(file) => Permissions::of(&file),
            Err(error) if is_absent(&error) || error.kind() == ErrorKind::PermissionDenied => Ok(Permissions {
                status,
                attributes: Vec::new(),
            }),
            Err(error) => Err(error),
        }
    }

    fn of(file: &Entry) -> io::Result<Permissions> {
        let is_users = |name: &[u8]| name.starts_with(b"user.") && !name.starts_with(b"user.openlake.");
        let mut attributes = Vec::new();
        for name in file.attribute_names()? {
            if is_users(name.to_bytes()) || [ACL, NFS_ACL, SELINUX].contains(&name.as_c_str()) {
                attributes.extend(file.attribute(&name)?.map(|value| (name, value)));
            }
        }
        Ok(Permissions {
            status: file.status()?,
            attributes,
        })
    }

    /// As far as this process is permitted to. The order matters: each step may revoke the permission for those before it.
    pub(crate) fn apply_to(&self, file: &Entry) -> Result<(), StoreError> {
        let (wanted, now) = (&self.status, file.status().map_err(fault)?);
        let has_group = wanted.group == now.group || file.set_owner(None, Some(wanted.group)).is_ok();
        let is_acl = |name: &CString| [ACL, NFS_ACL].contains(&name.as_c_str());
        self.copy_attributes(file, |name| !is_acl(name))?;
        // One that it inherited in the staging folder.
        if file.attribute(ACL).map_err(fault)?.is_some() {
            file.set_attribute(ACL, None).map_err(fault)?;
        }
        file.set_mode(wanted.mode).map_err(fault)?;
        self.copy_attributes(file, is_acl)?;
        if !has_group {
            // The server's group must not get permissions that were meant for another one.
            let others = wanted.mode & 0o007;
            file.set_mode(wanted.mode & (0o707 | others << 3)).map_err(fault)?;
        }
        if wanted.owner != now.owner {
            // Only root may change the owner of a file.
            let _ = file.set_owner(Some(wanted.owner), None);
        }
        Ok(())
    }

    fn copy_attributes(&self, file: &Entry, is_wanted: impl Fn(&CString) -> bool) -> Result<(), StoreError> {
        for (name, value) in self.attributes.iter().filter(|(name, _)| is_wanted(name)) {
            match file.set_attribute(name, Some(value)) {
                Ok(AttributeSet::TooLong) => {
                    let text =
                        format!("The file system has no room for the metadata and tags in addition to the file's attribute {name:?}.");
                    return Err(refusal("MetadataTooLarge", text));
                }
                Err(error) if error.kind() != ErrorKind::PermissionDenied => return Err(fault(error)),
                _ => {}
            }
        }
        Ok(())
    }
}

/// What a new file in `folder` gets; `None` if the staged file has that already.
pub(crate) fn permissions_in(shared: &Shared, folder: &Entry, staged: &Staged) -> io::Result<Option<Permissions>> {
    if inheritance(folder)? == inheritance(&staged.folder)? {
        return Ok(None);
    }
    // The rules differ between file systems, so an empty file shows what they yield.
    shared.names.change(folder, Change::Hidden, || {
        let (name, file) = create_hidden(shared, folder)?;
        let permissions = Permissions::of(&file);
        drop(file);
        folder.remove_file(name.as_bytes())?;
        permissions.map(Some)
    })
}

type Inheritance = (u32, bool, Vec<Option<Vec<u8>>>);

/// Two folders that are equal in this give the same to their new files.
fn inheritance(folder: &Entry) -> io::Result<Inheritance> {
    let status = folder.status()?;
    let attributes = INHERITED.iter().map(|name| folder.attribute(name));
    Ok((status.group, status.is_set_group_id, attributes.collect::<io::Result<_>>()?))
}
