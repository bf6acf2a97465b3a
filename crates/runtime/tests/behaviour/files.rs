//! Integration tests of atomic file replacement, with permissions, links and pipes.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;

use runtime::internal::files::{Output, Readers, create_private_directory, replace};

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn concurrent_writers_use_separate_temporary_files() {
    let directory = tempfile::tempdir().unwrap();
    let long = "é".repeat(127);
    let names = ["backup.shop", "backup.auth", "backup.auth", &long];
    let paths = names.map(|name| directory.path().join(name));

    let mut outputs = paths.each_ref().map(|path| Output::create(path, Readers::Owner).unwrap());
    for (number, output) in outputs.iter_mut().enumerate() {
        write!(output, "{number}").unwrap();
    }
    for (number, (output, path)) in outputs.into_iter().zip(&paths).enumerate() {
        output.commit().unwrap();
        assert_eq!(fs::read_to_string(path).unwrap(), number.to_string());
    }
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 3);
}

#[test]
fn dropped_output_leaves_only_old_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    replace(&path, b"old", Readers::Owner).unwrap();

    Output::create(&path, Readers::Owner).unwrap().write_all(b"new").unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"old");
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
}

#[test]
fn only_new_files_get_private_mode() {
    let root = tempfile::tempdir().unwrap();
    let directory = root.path().join("parent/data");
    let file = directory.join("file");
    let create = || {
        create_private_directory(&directory).unwrap();
        replace(&file, b"secret", Readers::Owner).unwrap();
        [mode(&directory), mode(&file)]
    };
    assert_eq!(create(), [0o700, 0o600]);

    fs::set_permissions(&directory, fs::Permissions::from_mode(0o750)).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    assert_eq!(create(), [0o750, 0o640]);
}

#[test]
fn replace_preserves_symbolic_link() {
    let directory = tempfile::tempdir().unwrap();
    let [link, target, cycle] = ["link", "target", "cycle"].map(|it| directory.path().join(it));
    symlink("target", &link).unwrap();
    for content in ["created", "replaced"] {
        replace(&link, content.as_bytes(), Readers::Owner).unwrap();
        assert_eq!(fs::read_to_string(&target).unwrap(), content);
    }
    assert!(link.is_symlink());

    symlink("cycle", &cycle).unwrap();
    assert!(replace(&cycle, b"", Readers::Owner).is_err());
    assert!(replace(directory.path(), b"", Readers::Owner).is_err());
}

#[test]
fn named_pipe_is_written_directly() {
    let directory = tempfile::tempdir().unwrap();
    let pipe = directory.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    // With this end open, the writer does not wait for a reader.
    let mut reader = OpenOptions::new().read(true).write(true).open(&pipe).unwrap();

    replace(&pipe, b"sent", Readers::Owner).unwrap();
    assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());
    let mut received = [0; 4];
    io::Read::read_exact(&mut reader, &mut received).unwrap();
    assert_eq!(&received, b"sent");
}

#[test]
fn descriptor_path_is_written_directly() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let path = format!("/dev/fd/{}", file.as_raw_fd());
    replace(Path::new(&path), b"report", Readers::Anyone).unwrap();
    assert_eq!(file.as_file().metadata().unwrap().len(), 6);
}
