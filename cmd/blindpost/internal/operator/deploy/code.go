//go:build !noaws

package deploy

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"blindpost/internal/aws/admitlist"
	"blindpost/internal/aws/awsstack"
)

// embeddedFunctions is shared/lambda/bundle, compiled for Linux and compressed. The file in the source tree is empty:
// packaging/build overlays it, so no build can pick up the functions of an older one.
//
//go:embed functions.gz
var embeddedFunctions string

// functionCode is the zip file that Lambda runs.
type functionCode struct {
	awsstack.Code
	zip []byte
}

// The e_machine field of an ELF header.
const (
	elfMachineAt = 18
	elfAMD64     = 62
	elfARM64     = 183
)

// pack makes the zip file from a compressed program. Its key is a hash of the program, so that an
// update without new code changes no function.
func pack(compressed string) (functionCode, error) {
	var code functionCode
	if compressed == "" {
		return code, errors.New("this program was built without the Lambda functions: use a release archive, or build it with `make install`")
	}
	r, err := gzip.NewReader(strings.NewReader(compressed))
	if err != nil {
		return code, fmt.Errorf("failed to unpack the functions: %w", err)
	}
	program, err := io.ReadAll(r)
	if err != nil {
		return code, fmt.Errorf("failed to unpack the functions: %w", err)
	}
	if len(program) >= elfMachineAt+2 && bytes.HasPrefix(program, []byte("\x7fELF")) {
		code.Architecture = map[uint16]string{elfAMD64: "x86_64", elfARM64: "arm64"}[binary.LittleEndian.Uint16(program[elfMachineAt:])]
	}
	if code.Architecture == "" {
		return code, errors.New("the functions in this program were built for a system that Lambda does not have")
	}
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	if err := errors.Join(addFile(archive, "bootstrap", 0o755, program), archive.Close()); err != nil {
		return code, fmt.Errorf("failed to pack the functions: %w", err)
	}
	code.Key = fmt.Sprintf("functions-%x.zip", sha256.Sum256(program))
	code.zip = b.Bytes()
	return code, nil
}

// withAdmitted returns the code with a list of admitted ids beside the program, unless the list is nil.
func (c functionCode) withAdmitted(list []byte) (functionCode, error) {
	if list == nil {
		return c, nil
	}
	packed, err := zip.NewReader(bytes.NewReader(c.zip), int64(len(c.zip)))
	if err != nil {
		return c, fmt.Errorf("failed to read the packed functions: %w", err)
	}
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	if err := errors.Join(archive.Copy(packed.File[0]), addFile(archive, admitlist.File, 0o644, list), archive.Close()); err != nil {
		return c, fmt.Errorf("failed to pack the admitted ids: %w", err)
	}
	c.Key = fmt.Sprintf("functions-%x.zip", sha256.Sum256(append([]byte(c.Key), list...)))
	c.zip = b.Bytes()
	return c, nil
}

func addFile(archive *zip.Writer, name string, mode fs.FileMode, content []byte) error {
	header := &zip.FileHeader{Name: name, Method: zip.Deflate}
	header.SetMode(mode)
	w, err := archive.CreateHeader(header)
	if err == nil {
		_, err = w.Write(content)
	}
	return err
}

// bucket is where the stack's code is. Names of buckets are global and this one can be guessed, so every call on it
// demands that the account owns it.
func (t *target) bucket() string {
	sum := sha256.Sum256([]byte(t.region + "/" + t.name))
	return fmt.Sprintf("blindpost-%s-%x", t.account, sum[:6])
}

// upload makes the bucket if it is missing. A new bucket is private and encrypted.
func (t *target) upload(ctx context.Context, code functionCode) error {
	create := &s3.CreateBucketInput{Bucket: &code.Bucket}
	if t.region != "us-east-1" { // S3 rejects us-east-1 as a location constraint
		create.CreateBucketConfiguration = &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(t.region)}
	}
	if _, err := t.buckets.CreateBucket(ctx, create); err != nil && !awsstack.HasCode(err, "BucketAlreadyOwnedByYou") {
		return failure("create the bucket "+code.Bucket, err)
	}
	t.printf("Uploading the functions (%.1f MB).", float64(len(code.zip))/1e6)
	_, err := t.buckets.PutObject(ctx, &s3.PutObjectInput{
		Bucket: &code.Bucket, Key: &code.Key, Body: bytes.NewReader(code.zip), ExpectedBucketOwner: &t.account,
	})
	return failure("upload the functions to the bucket "+code.Bucket, err)
}

// deleteCode deletes our zip files except the one with the key keep. The code in use stays, because
// a rollback deploys it again.
func (t *target) deleteCode(ctx context.Context, keep string) error {
	bucket := t.bucket()
	pages := s3.NewListObjectsV2Paginator(t.buckets, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: aws.String("functions-"), ExpectedBucketOwner: &t.account})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		for _, o := range page.Contents {
			if aws.ToString(o.Key) == keep {
				continue
			}
			if _, err := t.buckets.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: o.Key, ExpectedBucketOwner: &t.account}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *target) hasBucket(ctx context.Context) (bool, error) {
	_, err := t.buckets.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: aws.String(t.bucket()), ExpectedBucketOwner: &t.account})
	if awsstack.HasCode(err, "NotFound") || awsstack.HasCode(err, "NoSuchBucket") {
		return false, nil
	}
	return err == nil, failure("read the bucket "+t.bucket(), err)
}

func (t *target) deleteBucket(ctx context.Context) error {
	err := t.deleteCode(ctx, "")
	if err == nil {
		_, err = t.buckets.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: aws.String(t.bucket()), ExpectedBucketOwner: &t.account})
	}
	if awsstack.HasCode(err, "NoSuchBucket") {
		return nil
	}
	return failure("delete the bucket "+t.bucket(), err)
}
