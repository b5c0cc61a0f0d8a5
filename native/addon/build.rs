//! Sets the linker options of a Node-API module, and has napi-derive write the TypeScript declarations of its exports into `OUT_DIR`.

fn main() {
    napi_build::setup();
    let out_dir = std::env::var("OUT_DIR").expect("cargo sets OUT_DIR");
    println!("cargo::rustc-env=NAPI_TYPE_DEF_TMP_FOLDER={out_dir}");
}
